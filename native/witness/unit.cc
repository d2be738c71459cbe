#include "witness/unit.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>

#include "common/fd.h"
#include "witness/arguments.h"

namespace holdfast::witness {
namespace {

/** Runs systemctl with constant words. Returns whether it succeeded, and its first line in `said`.
 */
bool systemctl(const std::string& words, std::string& said) {
  FILE* output = popen(("systemctl " + words + " holdfast-witness.service 2>&1").c_str(), "re");
  said.clear();
  if (output == nullptr) return false;
  for (int c = fgetc(output); c != EOF; c = fgetc(output)) said += static_cast<char>(c);
  said = said.substr(0, said.find('\n'));
  if (said.ends_with('.')) said.pop_back();
  return pclose(output) == 0;
}

}  // namespace

Trouble start_unit(const std::string& state, bool keys_replaced, bool& started, bool& changed) {
  std::error_code missing;
  if (!std::filesystem::equivalent(state, unit_state, missing)) return {};
  if (access("/run/systemd/system", F_OK) != 0) return {};
  std::string said;
  if (!systemctl("show --value --property=LoadState", said) || said != "loaded") return {};
  if (!systemctl("is-active", said) || !systemctl("is-enabled", said)) changed = true;
  started =
      systemctl("enable --quiet", said) && systemctl(keys_replaced ? "restart" : "start", said);
  if (started) return {};
  return failure("HF-SETUP-002", {{"reason", said}});
}

void notify_ready() {
  const char* path = getenv("NOTIFY_SOCKET");
  sockaddr_un address{};
  if (path == nullptr || strlen(path) >= sizeof address.sun_path) return;
  address.sun_family = AF_UNIX;
  strcpy(address.sun_path, path);
  if (path[0] == '@') address.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + strlen(path));
  const Fd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  constexpr std::string_view ready = "READY=1";
  sendto(socket.get(), ready.data(), ready.size(), MSG_NOSIGNAL,
         reinterpret_cast<const sockaddr*>(&address), size);
}

}  // namespace holdfast::witness
