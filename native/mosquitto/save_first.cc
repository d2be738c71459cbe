// Makes Mosquitto save its store before it confirms a request. It is loaded with LD_PRELOAD; see
// docs/decisions/mosquitto-saves-before-it-confirms.md.
//
// Each confirmation is held here, and so is all that follows it on its socket. The broker is asked
// to save by SIGUSR1, and the bytes are sent when it has. Mosquitto 2.0 ignores most errors of a
// save, so they are watched here too.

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
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>

/** Returns the definition of a function that this library hides. */
#define NEXT(name)                                      \
  [] {                                                  \
    static void* const found = dlsym(RTLD_NEXT, #name); \
    return reinterpret_cast<decltype(&name)>(found);    \
  }()

/** The broker offers its log to plug-ins. Other programs do not have this function. */
extern "C" [[gnu::weak, gnu::visibility("default")]] void mosquitto_log_printf(int level,
                                                                               const char* format,
                                                                               ...);

namespace {

/** With more than this held for a socket, it counts as full. */
constexpr size_t most_held = 1u << 20;
/** While more requests arrive, a save is put off for this many turns, so that it covers them too.
 */
constexpr int most_turns = 64;
/** The pause between two attempts to save, or to send to a full socket. */
constexpr int retry_ms = 20;
/** The first bytes of the store. They tell it from the files that plug-ins save in the same way. */
constexpr std::string_view store_magic("\0\xb5\0mosquitto db", 15);
/** MOSQ_LOG_ERR */
constexpr int log_error = 8;

/**
 * Returns true if the bytes begin with PUBACK, PUBREC, PUBREL, PUBCOMP, SUBACK or UNSUBACK. After
 * PUBREL, a subscriber forgets the message's id, and would take a repetition for a new message.
 */
bool is_confirmation(const void* data, size_t size) {
  const auto* bytes = static_cast<const uint8_t*>(data);
  size_t at = 0;
  // The header of a binary WebSocket frame has 2 bytes, or 4 from a length of 126 on.
  if (size > 2 && bytes[0] == 0x82) at = bytes[1] < 126 ? 2 : 4;
  const int type = at < size ? bytes[at] >> 4 : 0;
  return (type >= 4 && type <= 7) || type == 9 || type == 11;
}

/** One attempt to write the store. */
struct Save {
  FILE* stream = nullptr;  // while it is open
  bool is_closed = false;  // only the renaming is left
  int error = 0;           // the first one

  /**
   * Notes the outcome of a call on the stream. The broker also leaves out whatever it finds no
   * memory for, and the only trace of that is in errno.
   */
  void note(bool has_failed) {
    if (error == 0 && (has_failed || errno == ENOMEM)) error = errno != 0 ? errno : EIO;
  }
};

/** The state of the broker's event loop. */
struct Loop {
  explicit Loop(int descriptor) : epoll(descriptor) {}

  const int epoll;
  std::unordered_set<int> sockets;
  std::unordered_map<int, std::string> held;      // waits for the next save
  std::unordered_map<int, std::string> released;  // waits for room in its socket
  int turns = 0;                                  // since something has been held
  bool encrypts_one = false;                      // SSL_write is sending a confirmation
  Save save;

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

bool is_store(const FILE* stream) {
  return loop != nullptr && stream != nullptr && stream == loop->save.stream;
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

size_t fwrite(const void* data, size_t size, size_t count, FILE* stream) {
  const std::string_view bytes(static_cast<const char*>(data), size * count);
  if (loop != nullptr && loop->save.stream == nullptr && bytes == store_magic) {
    loop->save = {.stream = stream};
    errno = 0;
  }
  const size_t result = NEXT(fwrite)(data, size, count, stream);
  if (is_store(stream)) loop->save.note(ferror(stream) != 0);
  return result;
}

int fsync(int fd) {
  const int result = NEXT(fsync)(fd);
  FILE* const stream = loop != nullptr ? loop->save.stream : nullptr;
  if (stream != nullptr && fileno(stream) == fd) loop->save.note(result != 0);
  return result;
}

int fclose(FILE* stream) {
  if (!is_store(stream)) {
    // The next renaming is that of this other file.
    if (loop != nullptr) loop->save.is_closed = false;
    return NEXT(fclose)(stream);
  }
  // A failed fflush discards its bytes, so fclose would not report it.
  loop->save.note(ferror(stream) != 0);
  const int result = NEXT(fclose)(stream);
  loop->save.note(result != 0);
  loop->save.stream = nullptr;
  loop->save.is_closed = true;
  return result;
}

int rename(const char* from, const char* to) noexcept {
  if (loop == nullptr || !loop->save.is_closed || !ends_save(from, to))
    return NEXT(rename)(from, to);
  Save save = std::exchange(loop->save, {});
  if (save.error == 0 && NEXT(rename)(from, to) != 0) save.error = errno;
  if (save.error == 0) {
    loop->saved();
    return 0;
  }
  unlink(from);
  if (mosquitto_log_printf != nullptr) {
    mosquitto_log_printf(log_error, "Error saving %s: %s. Holdfast keeps the previous store.", to,
                         strerror(save.error));
  }
  // If it were told of the failure, Mosquitto 2.0 would close the stream a second time, and crash.
  return 0;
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
  loop->save = {};  // the broker may have given it up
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
