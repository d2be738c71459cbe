// Makes Mosquitto save its store before it confirms a request. It is loaded with LD_PRELOAD; see
// docs/decisions/mosquitto-saves-before-it-confirms.md.
//
// Each confirmation is held here, and so is all that follows it on its socket. The broker is asked
// to save by SIGUSR1, and the bytes are sent when it has.

#include <dlfcn.h>
#include <signal.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <string>
#include <unordered_map>
#include <unordered_set>

/** Returns the definition of a function that this library hides. */
#define NEXT(name)                                      \
  [] {                                                  \
    static void* const found = dlsym(RTLD_NEXT, #name); \
    return reinterpret_cast<decltype(&name)>(found);    \
  }()

namespace {

/** With more than this held for a socket, it counts as full. */
constexpr size_t most_held = 1u << 20;
/** While more requests arrive, a save is put off for this many turns, so that it covers them too.
 */
constexpr int most_turns = 64;
/** The pause between two attempts to save, or to send to a full socket. */
constexpr int retry_ms = 20;

/** Returns true if the bytes begin with PUBACK, PUBREC, PUBCOMP, SUBACK or UNSUBACK. */
bool is_confirmation(const void* data, size_t size) {
  const auto* bytes = static_cast<const uint8_t*>(data);
  size_t at = 0;
  // The header of a binary WebSocket frame has 2 bytes, or 4 from a length of 126 on.
  if (size > 2 && bytes[0] == 0x82) at = bytes[1] < 126 ? 2 : 4;
  const int type = at < size ? bytes[at] >> 4 : 0;
  return type == 4 || type == 5 || type == 7 || type == 9 || type == 11;
}

/** The state of the broker's event loop. */
struct Loop {
  explicit Loop(int descriptor) : epoll(descriptor) {}

  const int epoll;
  std::unordered_set<int> sockets;
  std::unordered_map<int, std::string> held;      // waits for the next save
  std::unordered_map<int, std::string> released;  // waits for room in its socket
  int turns = 0;                                  // since something has been held
  bool encrypts_one = false;                      // SSL_write is sending a confirmation

  /** Returns true if this has taken the bytes or refused them, with the `result` of write(2). */
  bool takes(int fd, const void* data, size_t size, ssize_t& result) {
    if (released.contains(fd)) send_released();
    const bool begins = sockets.contains(fd) && (encrypts_one || is_confirmation(data, size));
    const bool waits = begins || held.contains(fd);
    if (released.contains(fd) || (waits && held[fd].size() > most_held)) {
      errno = EAGAIN;
      result = -1;
      return true;
    }
    if (waits) held[fd].append(static_cast<const char*>(data), size);
    result = static_cast<ssize_t>(size);
    return waits;
  }

  void saved() {
    turns = 0;
    released.merge(held);
    send_released();
  }

  void send_released() {
    for (auto at = released.begin(); at != released.end();) {
      auto& [fd, bytes] = *at;
      const ssize_t sent = NEXT(send)(fd, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
      // The broker notices a broken connection by itself.
      const bool is_broken = sent < 0 && errno != EAGAIN && errno != EINTR;
      if (sent > 0) bytes.erase(0, static_cast<size_t>(sent));
      at = is_broken || bytes.empty() ? released.erase(at) : std::next(at);
    }
  }

  void forget(int fd) {
    sockets.erase(fd);
    held.erase(fd);
    released.erase(fd);
  }
};

/**
 * Null unless this thread runs that loop, so that the threads of plug-ins are left alone. It
 * is never destroyed, because descriptors are closed until the very end.
 */
thread_local Loop* loop = nullptr;

/**
 * Returns true if the code at this address is the broker's own. Its libraries have event loops too,
 * such as the one that looks up users, and so may the other commands of its unit.
 */
bool is_broker(const void* code) {
  Dl_info caller, program;
  return strcmp(program_invocation_short_name, "mosquitto") == 0 && dladdr(code, &caller) != 0 &&
         dladdr(reinterpret_cast<void*>(getauxval(AT_ENTRY)), &program) != 0 &&
         caller.dli_fbase == program.dli_fbase;
}

/** Returns true for the renaming of NAME.new to NAME, with which a save ends. */
bool ends_save(const char* from, const char* to) {
  const size_t size = strlen(to);
  return strncmp(from, to, size) == 0 && strcmp(from + size, ".new") == 0;
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

ssize_t write(int fd, const void* data, size_t size) {
  ssize_t result = 0;
  if (loop != nullptr && loop->takes(fd, data, size, result)) return result;
  return NEXT(write)(fd, data, size);
}

ssize_t send(int fd, const void* data, size_t size, int flags) {
  ssize_t result = 0;
  if (loop != nullptr && loop->takes(fd, data, size, result)) return result;
  return NEXT(send)(fd, data, size, flags);
}

int SSL_write(void* ssl, const void* data, int size) {
  if (loop != nullptr)
    loop->encrypts_one = size > 0 && is_confirmation(data, static_cast<size_t>(size));
  const int result = NEXT(SSL_write)(ssl, data, size);
  if (loop != nullptr) loop->encrypts_one = false;
  return result;
}

int close(int fd) {
  if (loop != nullptr) loop->forget(fd);
  return NEXT(close)(fd);
}

int rename(const char* from, const char* to) noexcept {
  const int result = NEXT(rename)(from, to);
  if (result == 0 && loop != nullptr && ends_save(from, to)) loop->saved();
  return result;
}

int epoll_ctl(int epoll, int op, int fd, epoll_event* event) noexcept {
  const int result = NEXT(epoll_ctl)(epoll, op, fd, event);
  if (result != 0 || op != EPOLL_CTL_ADD) return result;
  if (loop == nullptr && is_broker(__builtin_return_address(0))) loop = new Loop(epoll);
  if (loop == nullptr || epoll != loop->epoll) return 0;
  loop->sockets.insert(fd);
  return 0;
}

int epoll_wait(int epoll, epoll_event* events, int most, int timeout_ms) {
  const auto wait = [&](int ms) { return NEXT(epoll_wait)(epoll, events, most, ms); };
  if (loop == nullptr || epoll != loop->epoll) return wait(timeout_ms);
  loop->send_released();
  if (loop->held.empty()) return wait(loop->released.empty() ? timeout_ms : retry_ms);
  // Beyond the last turn, a save has been asked for and has failed.
  const int ready = wait(loop->turns > most_turns ? retry_ms : 0);
  if (ready > 0 && ++loop->turns < most_turns) return ready;
  loop->turns = most_turns + 1;
  raise(SIGUSR1);
  return ready;
}

}  // extern "C"
#pragma GCC visibility pop
