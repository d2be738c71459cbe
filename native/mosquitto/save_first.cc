// Makes Mosquitto save its store before it confirms a request. It is loaded with LD_PRELOAD; see
// docs/decisions/mosquitto-saves-before-it-confirms.md.
//
// A confirmation for a socket that has been read since the last save fails with EAGAIN, as if the
// socket were full. The broker keeps the packet, is asked to save by SIGUSR1, and sends the packet
// in a later turn of its event loop.

#include <dlfcn.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>

/** Returns the definition of a function that this library hides. */
#define NEXT(name)                                         \
  [] {                                                     \
    static void* found = nullptr;                          \
    if (found == nullptr) found = dlsym(RTLD_NEXT, #name); \
    return reinterpret_cast<decltype(&name)>(found);       \
  }()

namespace {

/** The pause between two attempts to save, if the first one has failed. */
constexpr useconds_t retry_us = 100'000;

/** The state of an event loop. It is separate for each thread, so those of plug-ins are not held.
 */
struct Loop {
  /** By descriptor: the first save that covers what was read; 0 = not a socket of this loop. */
  uint64_t* needs = nullptr;
  size_t size = 0;
  uint64_t saves = 1;
  bool holds = false;         // a confirmation waits for the next save
  bool asked = false;         // the broker has been asked for that save
  bool encrypts_one = false;  // SSL_write is sending a confirmation

  bool has(int fd) const { return static_cast<size_t>(fd) < size && needs[fd] != 0; }

  void add(int fd) {
    const auto at = static_cast<size_t>(fd);
    if (at >= size) {
      const size_t more = 2 * at + 64;
      needs = static_cast<uint64_t*>(realloc(needs, more * sizeof *needs));
      if (needs == nullptr) abort();
      memset(needs + size, 0, (more - size) * sizeof *needs);
      size = more;
    }
    if (needs[at] == 0) needs[at] = saves;
  }
};
constinit thread_local Loop loop;

/** Returns true if the bytes begin with PUBACK, PUBREC, PUBCOMP, SUBACK or UNSUBACK. */
bool is_confirmation(const void* data, size_t size) {
  const auto* bytes = static_cast<const uint8_t*>(data);
  size_t at = 0;
  // The header of a binary WebSocket frame has 2 bytes, or 4 from a length of 126 on.
  if (size > 2 && bytes[0] == 0x82) at = bytes[1] < 126 ? 2 : 4;
  const int type = at < size ? bytes[at] >> 4 : 0;
  return type == 4 || type == 5 || type == 7 || type == 9 || type == 11;
}

/** Returns true, and sets errno, if these bytes must not be sent yet. */
bool must_wait(int fd, const void* data, size_t size) {
  if (!loop.has(fd) || loop.needs[fd] <= loop.saves) return false;
  if (!loop.encrypts_one && !is_confirmation(data, size)) return false;
  loop.holds = true;
  errno = EAGAIN;
  return true;
}

ssize_t noted(int fd, ssize_t got) {
  if (got > 0 && loop.has(fd)) loop.needs[fd] = loop.saves + 1;
  return got;
}

/** Returns true for the renaming of NAME.new to NAME, with which a save ends. */
bool ends_save(const char* from, const char* to) {
  const size_t size = strlen(to);
  return strncmp(from, to, size) == 0 && strcmp(from + size, ".new") == 0;
}

}  // namespace

#pragma GCC visibility push(default)
extern "C" {

ssize_t read(int fd, void* data, size_t size) {
  return noted(fd, NEXT(read)(fd, data, size));
}

ssize_t recv(int fd, void* data, size_t size, int flags) {
  return noted(fd, NEXT(recv)(fd, data, size, flags));
}

ssize_t write(int fd, const void* data, size_t size) {
  return must_wait(fd, data, size) ? -1 : NEXT(write)(fd, data, size);
}

ssize_t send(int fd, const void* data, size_t size, int flags) {
  return must_wait(fd, data, size) ? -1 : NEXT(send)(fd, data, size, flags);
}

int SSL_write(void* ssl, const void* data, int size) {
  loop.encrypts_one = size > 0 && is_confirmation(data, static_cast<size_t>(size));
  const int result = NEXT(SSL_write)(ssl, data, size);
  loop.encrypts_one = false;
  return result;
}

int close(int fd) {
  if (loop.has(fd)) loop.needs[fd] = 0;
  return NEXT(close)(fd);
}

int rename(const char* from, const char* to) noexcept {
  const int result = NEXT(rename)(from, to);
  if (result == 0 && ends_save(from, to)) {
    loop.saves++;
    loop.holds = loop.asked = false;
  }
  return result;
}

int epoll_ctl(int epoll, int op, int fd, epoll_event* event) noexcept {
  const int result = NEXT(epoll_ctl)(epoll, op, fd, event);
  if (result == 0 && op == EPOLL_CTL_ADD) loop.add(fd);
  return result;
}

int epoll_wait(int epoll, epoll_event* events, int most, int timeout_ms) {
  if (!loop.holds) return NEXT(epoll_wait)(epoll, events, most, timeout_ms);
  if (loop.asked) usleep(retry_us);
  loop.holds = false;
  loop.asked = true;
  raise(SIGUSR1);
  return NEXT(epoll_wait)(epoll, events, most, 0);
}

}  // extern "C"
#pragma GCC visibility pop
