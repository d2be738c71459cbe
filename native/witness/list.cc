#include <dirent.h>
#include <fcntl.h>
#include <openssl/pem.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <vector>

#include "common/member_list.h"
#include "witness/commands.h"
#include "witness/https.h"
#include "witness/json.h"
#include "witness/store.h"

namespace holdfast::witness {
namespace {

struct Kept {
  std::string cluster_id;
  std::string module;
  std::optional<Record> record;  // none if the file is damaged
};

Failure unreadable(const std::string& folder) {
  return failure("HF-ARBITER-002", {{"folder", folder}, {"reason", strerror(errno)}});
}

/** Reads the names in a folder that pass a test, sorted. Returns false with errno set. */
bool names_in(const std::string& folder, bool (*is_wanted)(std::string_view),
              std::vector<std::string>& names) {
  DIR* dir = opendir(folder.c_str());
  if (dir == nullptr) return false;
  while (const dirent* entry = readdir(dir)) {
    if (is_wanted(entry->d_name)) names.emplace_back(entry->d_name);
  }
  closedir(dir);
  std::ranges::sort(names);
  return true;
}

Trouble read_kept(const std::string& state, std::vector<std::string>& clusters,
                  std::vector<Kept>& kept) {
  if (!names_in(state, is_cluster_id, clusters)) return unreadable(state);
  for (const std::string& id : clusters) {
    const std::string folder = state + "/" + id + "/records";
    std::vector<std::string> modules;
    // The folder is missing if the cluster joined while no witness was running.
    if (!names_in(folder, is_module, modules) && errno != ENOENT) return unreadable(folder);
    for (const std::string& module : modules) {
      const Fd file(open((folder + "/" + module).c_str(), O_RDONLY | O_CLOEXEC));
      if (!file.valid()) return unreadable(folder);
      kept.push_back({id, module, peek_record(file.get(), module)});
    }
  }
  return {};
}

std::string nodes_of(uint64_t mask, const char* separator) {
  std::string text;
  for (size_t node = 0; node < nodes_max; node++) {
    if ((mask >> node & 1) != 0) text += (text.empty() ? "" : separator) + std::to_string(node);
  }
  return text;
}

void print_json(const std::vector<Kept>& kept) {
  const char* separator = "";
  printf("[");
  for (const auto& [id, module, record] : kept) {
    printf("%s{\"clusterId\":\"%s\",\"module\":%s,\"record\":", separator, id.c_str(),
           json_string(module).c_str());
    separator = ",";
    if (!record) {
      printf("null}");
      continue;
    }
    printf("{\"incarnation\":%lu,\"epoch\":%lu,\"primary\":%u,\"inSync\":[%s],\"leaseMs\":%u}}",
           record->incarnation, record->epoch, record->primary,
           nodes_of(record->in_sync, ",").c_str(), record->lease_ms);
  }
  printf("]\n");
}

void print_table(const std::vector<Kept>& kept) {
  std::vector<std::vector<std::string>> rows{
      {"CLUSTER", "MODULE", "REGISTER", "EPOCH", "PRIMARY", "UP TO DATE"}};
  for (const auto& [id, module, record] : kept) {
    if (!record) {
      rows.push_back({id, module, "damaged"});
      continue;
    }
    rows.push_back({id, module, std::to_string(record->incarnation), std::to_string(record->epoch),
                    std::to_string(record->primary), nodes_of(record->in_sync, ", ")});
  }
  std::vector<size_t> widths(rows[0].size());
  for (const auto& row : rows) {
    for (size_t at = 0; at < row.size(); at++) widths[at] = std::max(widths[at], row[at].size());
  }
  for (const auto& row : rows) {
    for (size_t at = 0; at + 1 < row.size(); at++) {
      printf("%-*s  ", static_cast<int>(widths[at]), row[at].c_str());
    }
    puts(row.back().c_str());
  }
}

void print_admitted(const std::string& state, const std::string& id) {
  const MemberList list = MemberList::beside(state + "/" + id + "/ca.crt");
  printf("\ncluster %s: ", id.c_str());
  if (list.state == MemberList::State::absent) {
    puts("there is no member list yet, so any certificate of a server is admitted");
  } else if (list.state == MemberList::State::damaged) {
    printf("nobody is admitted, because %s/%s/members is damaged\n", state.c_str(), id.c_str());
  } else {
    printf("member list %lu admits these servers\n", list.serial);
  }
  for (const auto& [kind, name, key] : list.lines) {
    if (kind == "server") printf("  %s  %s\n", name.c_str(), key == "*" ? "any key" : key.c_str());
  }
  const std::string own = state + "/" + id + "/witness.crt";
  const Owned<BIO, BIO_free> file(BIO_new_file(own.c_str(), "r"));
  const Certificate shown(file ? PEM_read_bio_X509(file.get(), nullptr, nullptr, nullptr)
                               : nullptr);
  if (shown) printf("this witness uses the key %s\n", Certified::by(shown.get()).key.c_str());
}

}  // namespace

Trouble list(const Arguments& arguments) {
  std::vector<Kept> kept;
  std::vector<std::string> clusters;
  if (auto trouble = read_kept(arguments.state, clusters, kept)) return trouble;
  if (arguments.json) {
    print_json(kept);
    return {};
  }
  if (kept.empty()) {
    puts("no records");
  } else {
    print_table(kept);
  }
  for (const std::string& id : clusters) print_admitted(arguments.state, id);
  return {};
}

}  // namespace holdfast::witness
