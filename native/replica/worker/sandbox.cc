#include "replica/worker/sandbox.h"

#include <fcntl.h>
#include <ftw.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstring>

#include "replica/worker/control.h"
#include "replica/worker/holder.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {
namespace {

constexpr int not_made = 3;

/**
 * The view lies in this folder of its mount namespace. For the rest of the server, /proc therefore
 * shows all its paths with this prefix, so that scripts which find their application by its folder
 * do not find this one. src/checkers/processes.ts knows the name too.
 */
const std::string view = "holdfast-rehearsal";

/** Other file systems are left out, because they may hang or lead to another server. */
constexpr std::string_view local_types[] = {"ext2",    "ext3",     "ext4",  "xfs",      "btrfs",
                                            "zfs",     "f2fs",     "tmpfs", "bcachefs", "erofs",
                                            "overlay", "squashfs", "9p",    "virtiofs"};

/** What a start script needs. Without the others, root cannot mount, set the clock or reboot. */
constexpr int kept_capabilities[] = {
    CAP_CHOWN,      CAP_DAC_OVERRIDE, CAP_FOWNER,       CAP_FSETID,
    CAP_KILL,       CAP_SETGID,       CAP_SETUID,       CAP_SETPCAP,
    CAP_NET_RAW,    CAP_IPC_LOCK,     CAP_IPC_OWNER,    CAP_NET_BIND_SERVICE,
    CAP_SYS_CHROOT, CAP_SYS_PTRACE,   CAP_SYS_RESOURCE, CAP_AUDIT_WRITE};

[[noreturn]] void give_up(const std::string& why) {
  fprintf(stderr, "%s\n", why.c_str());
  _exit(not_made);
}

void require(bool done, const std::string& what) {
  if (!done) give_up(what + ": " + strerror(errno));
}

bool is_below(const std::string& path, const std::string& folder) {
  return path == folder || path.starts_with(folder + "/");
}

Fd open_path(const std::string& path) {
  return Fd(open(path.c_str(), O_PATH | O_CLOEXEC));
}

/** Returns a path without the commas and colons that the options of an overlay cannot have. */
std::string path_of(const Fd& fd) {
  return "/proc/self/fd/" + std::to_string(fd.get());
}

void mount_new(const char* type, const std::string& at, unsigned long flags,
               const std::string& options = "") {
  require(mount(type, at.c_str(), type, flags, options.c_str()) == 0, "mounting " + at);
}

/** Does nothing if either path is missing. */
void bind_read_only(const std::string& from, const std::string& to) {
  const bool bound = mount(from.c_str(), to.c_str(), nullptr, MS_BIND, nullptr) == 0;
  if (!bound && errno == ENOENT) return;
  require(bound && mount("", to.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) == 0,
          "protecting " + from);
}

/** Shows a folder of the server in the view, with its changes in the new folder `layer`. */
bool overlay(const std::string& path, const std::string& layer) {
  const Fd lower = open_path(path);
  struct stat is;
  if (!lower.valid() || fstat(lower.get(), &is) != 0) return false;
  // Containers mount single files, such as /etc/hosts.
  if (S_ISREG(is.st_mode)) return bind_read_only(path, view + path), true;
  const std::string upper = layer + "/upper", work = layer + "/work";
  for (const std::string& folder : {layer, upper, work})
    if (mkdir(folder.c_str(), 0700) != 0) return false;
  // The root of an overlay has the attributes of its upper folder.
  if (chown(upper.c_str(), is.st_uid, is.st_gid) != 0 || chmod(upper.c_str(), is.st_mode) != 0)
    return false;
  // With the last two options, folders can be renamed, and chown copies no data.
  const std::string options = "lowerdir=" + path_of(lower) + ",upperdir=" + upper +
                              ",workdir=" + work + ",index=off,redirect_dir=on,metacopy=on";
  return mount("overlay", (view + path).c_str(), "overlay", MS_NODEV, options.c_str()) == 0;
}

void show_files(const Request& request, const Fd& scratch) {
  // The type of the topmost mount at each path, with parents first. A `dir` has none.
  std::map<std::string, std::string> types;
  for (const MountInfo& each : read_mounts().value) types[each.point] = each.type;
  for (const std::string& dir : request.all("dir")) {
    char real[PATH_MAX];
    require(realpath(dir.c_str(), real) != nullptr, dir);
    types[real] = "";
  }
  types.erase("/");
  require(overlay("/", "0"), "mounting an overlay of /");
  std::vector<std::string> left_out = {"/proc", "/sys", "/dev"};
  int layers = 0;
  for (const auto& entry : types) {
    const std::string &path = entry.first, &type = entry.second;
    const std::string layer = std::to_string(++layers);
    const auto hides = [&](const std::string& folder) { return is_below(path, folder); };
    if (type.empty()) {
      require(overlay(path, scratch.valid() ? path_of(scratch) + "/" + layer : layer),
              "mounting an overlay of " + path);
      // A primary does not show this file to its application either.
      unlink((view + path + "/.holdfast-copy").c_str());
    } else if (std::ranges::none_of(left_out, hides)) {
      if (std::ranges::count(local_types, type) == 0 || !overlay(path, layer))
        left_out.push_back(path);
    }
  }
}

void show_kernel() {
  constexpr unsigned long plain = MS_NOSUID | MS_NODEV | MS_NOEXEC;
  mount_new("sysfs", view + "/sys", plain | MS_RDONLY);
  mount_new("proc", view + "/proc", plain);
  for (const char* name : {"sys", "sysrq-trigger", "irq", "bus", "fs", "acpi", "scsi"})
    bind_read_only(view + "/proc/" + name, view + "/proc/" + name);
  require(mkdir("dev", 0755) == 0 && mkdir("dev/shm", 01777) == 0, "creating /dev");
  const std::pair<const char*, unsigned> devices[] = {
      {"dev/null", 3}, {"dev/zero", 5}, {"dev/full", 7}, {"dev/random", 8}, {"dev/urandom", 9}};
  for (const auto& [name, number] : devices)
    require(mknod(name, S_IFCHR | 0666, makedev(1, number)) == 0, name);
  require(symlink("/proc/self/fd", "dev/fd") == 0 && symlink("fd/0", "dev/stdin") == 0 &&
              symlink("fd/1", "dev/stdout") == 0 && symlink("fd/2", "dev/stderr") == 0 &&
              mount("dev", (view + "/dev").c_str(), nullptr, MS_BIND, nullptr) == 0,
          "mounting /dev");
}

/** Makes the view the root, and lets go of all mounts of the server. */
void enter_view(const Request& request) {
  require(mount("", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0, "making the mounts private");
  const Fd scratch = open_path(std::string(request.get("scratch")));
  // Any folder would do that exists everywhere and is not needed for the view.
  mount_new("tmpfs", "/sys", 0, "mode=0755,size=" + std::string(request.get("memory")));
  const mode_t mask = umask(0);
  require(chdir("/sys") == 0 && mkdir(view.c_str(), 0755) == 0, "creating the view");
  show_files(request, scratch);
  show_kernel();
  umask(mask);
  require(syscall(SYS_pivot_root, ".", ".") == 0 && umount2(".", MNT_DETACH) == 0, "pivot_root");
  require(chroot(view.c_str()) == 0 && chdir("/") == 0, "chroot");
}

/** Returns true if the command exits with 0. Reaps orphans meanwhile. */
bool run(const char* const* command) {
  pid_t pid = 0;
  errno = posix_spawnp(&pid, command[0], nullptr, nullptr, const_cast<char**>(command), environ);
  require(errno == 0, command[0]);
  int status = 0;
  while (wait(&status) != pid) continue;
  return status == 0;
}

void make_network(const Request& request) {
  const char* up[] = {"ip", "link", "set", "lo", "up", nullptr};
  if (!run(up)) give_up("the loopback device cannot be brought up");
  for (const std::string& address : request.all("address")) {
    const char* add[] = {"ip", "address", "add", address.c_str(), "dev", "lo", nullptr};
    // If the application needs an address that is refused, its start says so.
    (void)run(add);
  }
}

void drop_capabilities() {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  __user_cap_data_struct sets[2]{};
  require(syscall(SYS_capget, &header, sets) == 0, "capget");
  for (int each = 0; each < 64 && prctl(PR_CAPBSET_READ, each) >= 0; each++) {
    if (std::ranges::count(kept_capabilities, each) > 0) continue;
    require(prctl(PR_CAPBSET_DROP, each) == 0, "dropping a capability");
    sets[each / 32].permitted &= ~(1u << each % 32);
  }
  for (auto& set : sets) set = {set.permitted, set.permitted, 0};
  require(syscall(SYS_capset, &header, sets) == 0, "capset");
}

[[noreturn]] void be_init(const Request& request, char** command) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  // When memory is short, the kernel ends these processes first.
  require(write(Fd(open("/proc/self/oom_score_adj", O_WRONLY)).get(), "1000", 4) == 4, "oom_score");
  require(unshare(CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS) == 0, "creating namespaces");
  make_network(request);
  char byte;
  if (read(STDIN_FILENO, &byte, 1) != 1) _exit(0);
  require(unshare(CLONE_NEWNS) == 0, "creating a mount namespace");
  enter_view(request);
  drop_capabilities();
  _exit(run(command) ? 0 : 1);
}

/** Unlike st_dev, this is the same for all subvolumes of a btrfs. */
dev_t file_system_of(const std::string& path) {
  struct statx is {};
  require(statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID, &is) == 0, path);
  for (const MountInfo& each : read_mounts().value)
    if (uint64_t(each.id) == is.stx_mnt_id) return makedev(each.device_major, each.device_minor);
  return makedev(is.stx_dev_major, is.stx_dev_minor);
}

void remove_tree(const std::string& path) {
  const auto one = [](const char* name, const struct stat*, int, FTW*) { return remove(name), 0; };
  nftw(path.c_str(), one, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}

void make_scratch(const Request& request, const std::string& scratch) {
  const std::string parent = scratch.substr(0, scratch.rfind('/') + 1);
  for (const char* key : {"dir", "state"}) {
    for (const std::string& path : request.all(key))
      if (file_system_of(path) == file_system_of(parent))
        give_up(parent + " is on the same file system as " + path + ", which must not fill up");
  }
  remove_tree(scratch);  // a power failure may have left it
  require(mkdir(scratch.c_str(), 0700) == 0, scratch);
}

}  // namespace

int run_sandbox(const char* line, char** command) {
  Request request;
  if (const std::string wrong = parse_request(line, request); !wrong.empty()) give_up(wrong);
  // An inherited descriptor would lead out of the sandbox.
  require(syscall(SYS_close_range, 3, ~0u, 0) == 0, "close_range");
  const std::string scratch(request.get("scratch"));
  if (!scratch.empty()) make_scratch(request, scratch);
  require(unshare(CLONE_NEWPID) == 0, "creating a PID namespace");
  const pid_t init = fork();
  require(init >= 0, "fork");
  if (init == 0) be_init(request, command);
  const auto process = open_pidfd(init);
  require(process.ok(), "pidfd_open");
  dprintf(STDOUT_FILENO, "%d\n", init);
  pollfd ends[] = {{STDIN_FILENO, POLLRDHUP, 0}, {process.value.get(), POLLIN, 0}};
  while (poll(ends, 2, -1) < 0 && errno == EINTR) continue;
  kill(init, SIGKILL);
  int status = 0;
  waitpid(init, &status, 0);
  if (!scratch.empty()) remove_tree(scratch);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

}  // namespace holdfast::replica
