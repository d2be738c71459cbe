#include "filter/object.h"

#include <bpf/bpf.h>
#include <bpf/libbpf.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <string_view>
#include <vector>

#include "filter/conntrack.h"
#include "filter/pins.h"

namespace holdfast::filter {

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the ABI and the hash are little endian");

MappedState& MappedState::operator=(MappedState&& other) noexcept {
  if (this != &other) {
    unmap();
    state_ = other.state_;
    other.state_ = nullptr;
  }
  return *this;
}

bool MappedState::map(int fd) {
  unmap();
  void* at = mmap(nullptr, sizeof(farm_state), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (at == MAP_FAILED) return false;
  state_ = static_cast<farm_state*>(at);
  return true;
}

void MappedState::unmap() {
  if (state_ != nullptr) munmap(state_, sizeof(farm_state));
  state_ = nullptr;
}

namespace {

/* Returns the 64-bit FNV-1a hash of a file's content, or 0 if the file cannot be read. */
uint64_t hash_file(const std::string& path) {
  std::unique_ptr<FILE, int (*)(FILE*)> file(fopen(path.c_str(), "re"), fclose);
  if (!file) return 0;
  uint64_t hash = 0xcbf29ce484222325u;
  unsigned char block[4096];
  for (size_t n; (n = fread(block, 1, sizeof(block), file.get())) > 0;) {
    for (size_t i = 0; i < n; i++) hash = (hash ^ block[i]) * 0x100000001b3u;
  }
  return hash;
}

std::string conntrack_variant(const std::string& path) {
  return path.substr(0, path.rfind('/') + 1) + "farm_conntrack.bpf.o";
}

/* What libbpf has reported on this thread, which explains why a program was refused. */
thread_local std::string last_warning;
thread_local std::string verifier_said;

/*
 * Returns the end of the verifier's log as one line: the last instructions, the objection and the
 * statistics.
 */
std::string last_lines(std::string_view log) {
  constexpr int lines = 5;
  constexpr size_t line_chars = 160; /* the rest of a longer one is the state of the registers */
  std::string text;
  for (int kept = 0; kept < lines && !log.empty();) {
    const size_t start = log.rfind('\n') + 1;
    const std::string line(log.substr(start, line_chars));
    log = log.substr(0, start == 0 ? 0 : start - 1);
    if (line.empty() || line.find("PROG LOAD LOG") != std::string::npos) continue;
    text = kept++ == 0 ? line : line + " | " + text;
  }
  return text;
}

int keep_warning(libbpf_print_level level, const char* format, va_list args) {
  char* printed = nullptr;
  if (level != LIBBPF_WARN || vasprintf(&printed, format, args) < 0) return 0;
  std::string_view text = printed;
  while (text.ends_with('\n')) text.remove_suffix(1);
  /* The verifier's log arrives as one warning, which can have megabytes. */
  if (text.find("BEGIN PROG LOAD LOG") != std::string_view::npos) {
    verifier_said = last_lines(text);
  } else {
    last_warning = text;
  }
  free(printed);
  return 0;
}

std::string refusal(int error) {
  utsname system{};
  uname(&system);
  const std::string what =
      std::string("the kernel refuses the filter program (Linux ") + system.release + ")";
  /* The verifier's usual error is EACCES, and "Permission denied" would mislead root. */
  if (!verifier_said.empty()) return what + "; its verifier ends with: " + verifier_said;
  return sentence(what, error) + (last_warning.empty() ? "" : " (" + last_warning + ")");
}

/**
 * Blocks signals on this thread. The kernel stops verifying a program when a signal arrives
 * (EAGAIN; do_check in kernel/bpf/verifier.c), and libbpf gives up after five attempts. A few child
 * processes that end at the same time, or a profiler, would be enough.
 */
class Undisturbed {
 public:
  Undisturbed() {
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  ~Undisturbed() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  Undisturbed(const Undisturbed&) = delete;
  Undisturbed& operator=(const Undisturbed&) = delete;

 private:
  sigset_t before_;
};

Loaded load(const std::string& path, int leases, int standby, bool with_xdp, std::string* why) {
  LIBBPF_OPTS(bpf_object_open_opts, options, .object_name = "farm");
  Loaded object(bpf_object__open_file(path.c_str(), &options));
  if (!object) {
    *why = sentence("cannot read the filter program " + path, errno);
    return nullptr;
  }
  bpf_program* xdp = bpf_object__find_program_by_name(object.get(), "farm_xdp");
  bpf_map* map = bpf_object__find_map_by_name(object.get(), "leases");
  bpf_map* votes = bpf_object__find_map_by_name(object.get(), "standby");
  if (xdp == nullptr || map == nullptr || votes == nullptr) {
    *why = path + " is not the farm's filter program";
    return nullptr;
  }
  bpf_program__set_autoload(xdp, with_xdp);
  int error = bpf_map__reuse_fd(map, leases);
  if (error == 0) error = bpf_map__reuse_fd(votes, standby);
  if (error != 0) {
    *why = sentence("the filter program cannot share the node's maps", -error);
    return nullptr;
  }
  return load_programs(object.get(), why) ? std::move(object) : nullptr;
}

Fd program_fd(const bpf_object* object, const char* name) {
  const bpf_program* program = bpf_object__find_program_by_name(object, name);
  int fd = program == nullptr ? -1 : bpf_program__fd(program);
  return Fd(fd < 0 ? -1 : dup(fd));
}

Fd map_fd(const bpf_object* object, const char* name) {
  int fd = bpf_object__find_map_fd_by_name(object, name);
  return Fd(fd < 0 ? -1 : dup(fd));
}

/*
 * Returns the map of the global variables. It is searched for because its name depends on the
 * object's name.
 */
Fd state_fd(const bpf_object* object) {
  bpf_map* map = nullptr;
  bpf_object__for_each_map(map, object) {
    const char* dot = strrchr(bpf_map__name(map), '.');
    if (bpf_map__is_internal(map) && dot != nullptr && strcmp(dot, ".bss") == 0 &&
        bpf_map__value_size(map) >= sizeof(farm_state)) {
      return Fd(dup(bpf_map__fd(map)));
    }
  }
  return {};
}

struct Pin {
  const char* name;
  Fd FarmObject::*fd;
};
constexpr Pin pins[] = {
    {"state", &FarmObject::state_map},     {"counters", &FarmObject::counters},
    {"fragments", &FarmObject::fragments}, {"lasting", &FarmObject::lasting},
    {"fleeting", &FarmObject::fleeting},   {"farm_xdp", &FarmObject::xdp},
    {"farm_tc", &FarmObject::tc},          {"farm_host", &FarmObject::host},
    {"farm_egress", &FarmObject::egress},  {"standby", &FarmObject::standby},
};

}  // namespace

void Closer::operator()(bpf_object* object) const {
  bpf_object__close(object);
}

bool load_programs(bpf_object* object, std::string* why) {
  last_warning.clear();
  verifier_said.clear();
  const Undisturbed undisturbed;
  const int error = bpf_object__load(object);
  if (error != 0) *why = refusal(-error);
  return error == 0;
}

void silence_libbpf() {
  libbpf_set_print(keep_warning);
}

bool load_object(const std::string& path, int leases, int standby, FarmObject* object,
                 std::string* why) {
  Loaded loaded;
  /* This loads nf_conntrack now, because the first container may start after the filter. */
  if (open_conntrack(&object->conntrack_refused).valid()) {
    loaded = load(conntrack_variant(path), leases, standby, true, &object->conntrack_refused);
  }
  const uint64_t hash = hash_file(loaded ? conntrack_variant(path) : path);
  if (!loaded) loaded = load(path, leases, standby, true, why);
  if (!loaded) {
    object->xdp_refused = *why;
    loaded = load(path, leases, standby, false, why);
    if (!loaded) return false;
  }
  object->xdp = program_fd(loaded.get(), "farm_xdp");
  object->tc = program_fd(loaded.get(), "farm_tc");
  object->host = program_fd(loaded.get(), "farm_host");
  object->egress = program_fd(loaded.get(), "farm_egress");
  object->counters = map_fd(loaded.get(), "counters");
  object->fragments = map_fd(loaded.get(), "fragments");
  object->lasting = map_fd(loaded.get(), "lasting");
  object->fleeting = map_fd(loaded.get(), "fleeting");
  object->standby = map_fd(loaded.get(), "standby");
  object->state_map = state_fd(loaded.get());
  if (!object->tc.valid() || !object->host.valid() || !object->egress.valid() ||
      !object->counters.valid() || !object->fragments.valid() || !object->lasting.valid() ||
      !object->fleeting.valid() || !object->state_map.valid()) {
    *why = path + " lacks a program or map of this version";
    return false;
  }
  if (!object->state.map(object->state_map.get())) {
    *why = sentence("the kernel does not map the filter's configuration", errno);
    return false;
  }
  farm_state* state = object->state.get();
  state->magic = FARM_MAGIC;
  state->abi = FARM_ABI;
  state->object_hash = hash;
  return true;
}

bool pin_object(const FarmObject& object, const std::string& dir, std::string* why) {
  for (const Pin& pin : pins) {
    const Fd& fd = object.*pin.fd;
    std::string path = dir + "/" + pin.name;
    if (!fd.valid()) {
      unlink(path.c_str());
    } else if (!replace_pin(fd.get(), path, why)) {
      return false;
    }
  }
  return true;
}

bool object_is_pinned(const FarmObject& object, const std::string& dir) {
  return std::all_of(std::begin(pins), std::end(pins), [&](const Pin& pin) {
    return !(object.*pin.fd).valid() || access((dir + "/" + pin.name).c_str(), F_OK) == 0;
  });
}

bool adopt_object(const std::string& dir, const std::string& path, FarmObject* object) {
  for (const Pin& pin : pins) {
    object->*pin.fd = open_pin(dir + "/" + pin.name);
    if (!(object->*pin.fd).valid() && pin.fd != &FarmObject::xdp) return false;
  }
  bpf_map_info info{};
  __u32 size = sizeof(info);
  if (bpf_obj_get_info_by_fd(object->state_map.get(), &info, &size) != 0) return false;
  if (info.value_size < sizeof(farm_state) || !object->state.map(object->state_map.get())) {
    return false;
  }
  const farm_state* state = object->state.get();
  if (state->magic != FARM_MAGIC || state->abi != FARM_ABI || state->object_hash == 0) return false;
  if (state->object_hash == hash_file(conntrack_variant(path))) return true;
  object->conntrack_refused = "connection tracking was not available when the filter was loaded";
  return state->object_hash == hash_file(path);
}

void unpin_object(const std::string& dir) {
  for (const Pin& pin : pins) unlink((dir + "/" + pin.name).c_str());
}

}  // namespace holdfast::filter
