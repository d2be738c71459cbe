// Shows a service the host name in HOLDFAST_HOST_NAME, whose full form is HOLDFAST_HOST_FQDN. It is
// loaded with LD_PRELOAD; see docs/decisions/jobs-and-names-move.md.
//
// That name resolves as the server's real one does, because the server that bears it may be dead.
// On that server itself, the library changes nothing.

#include <dlfcn.h>
#include <netdb.h>
#include <strings.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

/** Returns the definition of a function that this library hides. */
#define NEXT(name) reinterpret_cast<decltype(&name)>(dlsym(RTLD_NEXT, #name))

namespace {

utsname real;
char shown[sizeof real.nodename];
char shown_full[NI_MAXHOST];

/** The names are copied, because a daemon may overwrite its environment with its title. */
__attribute__((constructor)) void read_names() {
  const char* name = getenv("HOLDFAST_HOST_NAME");
  const char* full = getenv("HOLDFAST_HOST_FQDN");
  if (name == nullptr || NEXT(uname)(&real) != 0 || strcmp(name, real.nodename) == 0) return;
  snprintf(shown, sizeof shown, "%s", name);
  snprintf(shown_full, sizeof shown_full, "%s", full == nullptr ? name : full);
}

bool is_active() {
  return shown[0] != '\0';
}

bool same_first_label(const char* one, const char* other) {
  const size_t size = strcspn(one, ".");
  return size == strcspn(other, ".") && strncasecmp(one, other, size) == 0;
}

bool is_shown(const char* name) {
  if (!is_active() || name == nullptr) return false;
  if (strchr(name, '.') == nullptr) return same_first_label(name, shown);
  return strcasecmp(name, shown) == 0 || strcasecmp(name, shown_full) == 0;
}

bool is_real(const char* name) {
  return is_active() && same_first_label(name, real.nodename);
}

/** `look` returns whether it has found a name. A server may be unable to resolve its own. */
template <typename Look>
bool look_up_own(Look look) {
  return look(real.nodename) || look("localhost");
}

template <typename Look>
hostent* entry_of(const char* name, Look look) {
  if (!is_shown(name)) return look(name);
  hostent* entry = nullptr;
  if (look_up_own([&](const char* own) { return (entry = look(own)) != nullptr; }))
    entry->h_name = shown_full;
  return entry;
}

hostent* renamed(hostent* entry) {
  if (entry != nullptr && is_real(entry->h_name)) entry->h_name = shown_full;
  return entry;
}

}  // namespace

#define EXPORTED extern "C" __attribute__((visibility("default")))

EXPORTED int uname(utsname* out) noexcept {
  const int result = NEXT(uname)(out);
  if (result == 0 && is_active()) memcpy(out->nodename, shown, sizeof shown);
  return result;
}

// With _FORTIFY_SOURCE, the headers already define an inline function of that name.
EXPORTED int get_host_name(char* out, size_t size) noexcept asm("gethostname");

int get_host_name(char* out, size_t size) noexcept {
  if (!is_active()) return NEXT(gethostname)(out, size);
  if (static_cast<size_t>(snprintf(out, size, "%s", shown)) < size) return 0;
  errno = ENAMETOOLONG;
  return -1;
}

/** Programs that were built with _FORTIFY_SOURCE may call this instead. */
EXPORTED int __gethostname_chk(char* out, size_t size, size_t room) noexcept {
  if (size > room) abort();
  return get_host_name(out, size);
}

EXPORTED int getaddrinfo(const char* name, const char* port, const addrinfo* hints,
                         addrinfo** out) {
  if (!is_shown(name)) return NEXT(getaddrinfo)(name, port, hints, out);
  int error = 0;
  look_up_own([&](const char* own) {
    error = NEXT(getaddrinfo)(own, port, hints, out);
    return error == 0;
  });
  if (error != 0 || (*out)->ai_canonname == nullptr) return error;
  // glibc allocates this name separately.
  if (char* full = strdup(shown_full)) {
    free((*out)->ai_canonname);
    (*out)->ai_canonname = full;
  }
  return 0;
}

EXPORTED int getnameinfo(const sockaddr* address, socklen_t size, char* host, socklen_t host_size,
                         char* port, socklen_t port_size, int flags) {
  const int error = NEXT(getnameinfo)(address, size, host, host_size, port, port_size, flags);
  if (error != 0 || host == nullptr || host_size == 0 || !is_real(host)) return error;
  const int length = snprintf(host, host_size, "%s", flags & NI_NOFQDN ? shown : shown_full);
  return static_cast<socklen_t>(length) < host_size ? 0 : EAI_OVERFLOW;
}

EXPORTED hostent* gethostbyname(const char* name) {
  return entry_of(name, NEXT(gethostbyname));
}

EXPORTED hostent* gethostbyname2(const char* name, int family) {
  return entry_of(name, [&](const char* one) { return NEXT(gethostbyname2)(one, family); });
}

EXPORTED int gethostbyname2_r(const char* name, int family, hostent* entry, char* buffer,
                              size_t size, hostent** out, int* cause) {
  int error = 0;
  entry_of(name, [&](const char* one) {
    // The caller repeats the question with a larger buffer.
    if (error != ERANGE)
      error = NEXT(gethostbyname2_r)(one, family, entry, buffer, size, out, cause);
    return *out;
  });
  return error;
}

EXPORTED int gethostbyname_r(const char* name, hostent* entry, char* buffer, size_t size,
                             hostent** out, int* cause) {
  if (!is_shown(name)) return NEXT(gethostbyname_r)(name, entry, buffer, size, out, cause);
  return gethostbyname2_r(name, AF_INET, entry, buffer, size, out, cause);
}

EXPORTED hostent* gethostbyaddr(const void* address, socklen_t size, int family) {
  return renamed(NEXT(gethostbyaddr)(address, size, family));
}

EXPORTED int gethostbyaddr_r(const void* address, socklen_t address_size, int family,
                             hostent* entry, char* buffer, size_t size, hostent** out, int* cause) {
  const int error =
      NEXT(gethostbyaddr_r)(address, address_size, family, entry, buffer, size, out, cause);
  if (error == 0) renamed(*out);
  return error;
}
