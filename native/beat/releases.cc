#include "beat/releases.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace holdfast::beat {
namespace {

constexpr char current[] = "/current/";
constexpr char variable[] = "HOLDFAST_GAVE_WAY=";
// A part of the environment. It is changed in place, because setenv would allocate memory.
char gave_way[600];

}  // namespace

Releases::Releases(char* const* command) : given_(command) {
  size_t count = 0;
  while (command[count] != nullptr) count++;
  if (count > max_arguments) return;
  for (const char* at = command[0]; (at = std::strstr(at, current)) != nullptr; at++) {
    base_size_ = static_cast<size_t>(at - command[0]);
  }
  if (base_size_ == 0) return;
  std::strcpy(gave_way, variable);
  putenv(gave_way);
}

/** Leaves `folder` empty unless the link names a release. */
void Releases::read_link(const char* name, char (&folder)[max_path]) const {
  folder[0] = 0;
  if (base_size_ == 0) return;
  const int base = static_cast<int>(base_size_);
  char path[2 * max_path];
  char target[max_path] = {};
  snprintf(path, sizeof path, "%.*s/%s", base, given_[0], name);
  if (readlink(path, target, sizeof target - 1) <= 0) return;
  const int size = snprintf(folder, max_path, "%.*s/%s", base, given_[0], target);
  snprintf(path, sizeof path, "%s/release", folder);
  if (size >= static_cast<int>(max_path) || access(path, F_OK) != 0) folder[0] = 0;
}

bool Releases::want_current() {
  char found[max_path];
  read_link("current", found);
  const bool is_other = std::strcmp(found, wanted_) != 0;
  std::strcpy(wanted_, found);
  return is_other;
}

bool Releases::find_former() {
  read_link("former", former_);
  return former_[0] != 0 && std::strcmp(former_, wanted_) != 0;
}

char* const* Releases::command(Verdict verdict) {
  const bool is_former = verdict != Verdict::none;
  char* const value = gave_way + sizeof variable - 1;
  value[0] = 0;
  if (is_former) {
    snprintf(value, sizeof gave_way - sizeof variable, "%s %s", name_of(verdict), wanted_id());
  }
  const char* const folder = is_former ? former_ : wanted_;
  if (folder[0] == 0) return given_;
  const size_t prefix = base_size_ + sizeof current - 1;
  for (size_t i = 0; given_[i] != nullptr; i++) {
    arguments_[i] = given_[i];
    if (std::strncmp(given_[i], given_[0], prefix) != 0) continue;
    snprintf(texts_[i], sizeof texts_[i], "%s/%s", folder, given_[i] + prefix);
    arguments_[i] = texts_[i];
  }
  return arguments_;
}

const char* Releases::wanted_id() const {
  const char* const slash = std::strrchr(wanted_, '/');
  return slash == nullptr ? wanted_ : slash + 1;
}

const char* name_of(Verdict verdict) {
  constexpr const char* names[] = {"none", "ended", "refused", "unexecutable", "hung", "crashed"};
  return names[static_cast<size_t>(verdict)];
}

bool has_cluster() {
  // The same path as in src/system/paths.ts.
  const char* const root = std::getenv("HOLDFAST_ROOT");
  char path[1024];
  snprintf(path, sizeof path, "%s/etc/holdfast/cluster.xml", root == nullptr ? "" : root);
  return access(path, F_OK) == 0;
}

}  // namespace holdfast::beat
