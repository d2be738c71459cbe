#include "replica/worker/sandbox.h"

#include <fcntl.h>
#include <ftw.h>
#include <linux/capability.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "replica/worker/control.h"
#include "replica/worker/holder.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica {
namespace {

constexpr int not_made = 3;

/**
 * The view lies in this folder of its mount namespace. For the rest of the server, /proc therefore
 * shows all its paths with this prefix, so that scripts which find their application by its folder
 * do not find this one. src/checkers/processes.ts knows the name too. A sandbox with systemd has no
 * such prefix, because a chroot forbids PrivateUsers=. It is recognised by its control group.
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

void write_file(const std::string& path, const std::string& text) {
  const Fd file(open(path.c_str(), O_WRONLY | O_CLOEXEC));
  require(file.valid() && write(file.get(), text.data(), text.size()) >= 0, path);
}

bool boots(const Request& request) {
  return !request.get("systemd").empty();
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
bool overlay(const std::string& path, const std::string& layer, bool is_copy = false) {
  const Fd lower = open_path(path);
  struct stat is;
  struct statvfs mounted;
  if (fstat(lower.get(), &is) != 0 || fstatvfs(lower.get(), &mounted) != 0) return false;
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
                              ",workdir=" + work + ",redirect_dir=on,metacopy=on";
  // A secondary's copy is read-only only until it takes over.
  const unsigned long kept = mounted.f_flag & (MS_NOSUID | MS_NOEXEC | (is_copy ? 0 : MS_RDONLY));
  const auto mount_with = [&](const char* index) {
    const std::string all = options + index;
    return mount("overlay", (view + path).c_str(), "overlay", MS_NODEV | kept, all.c_str()) == 0;
  };
  // The index keeps hard links together. Not every file system allows one.
  return mount_with(",index=on") || mount_with(",index=off");
}

/** Shows a disposable folder in the place of a directory, which the server may have lost. */
void substitute(const std::string& folder, const std::string& dir) {
  std::error_code error;
  const std::string at = view + std::filesystem::weakly_canonical(dir, error).string();
  if (!error) std::filesystem::create_directories(at, error);
  if (error) give_up(dir + ": " + error.message());
  require(mount(folder.c_str(), at.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
              mount("", at.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_NODEV, nullptr) == 0,
          "mounting " + folder);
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
  if (boots(request)) left_out.insert(left_out.end(), {"/run/systemd", "/run/credentials"});
  int layers = 0;
  for (const auto& entry : types) {
    const std::string &path = entry.first, &type = entry.second;
    const std::string layer = std::to_string(++layers);
    const auto hides = [&](const std::string& folder) { return is_below(path, folder); };
    if (type.empty()) {
      require(overlay(path, scratch.valid() ? path_of(scratch) + "/" + layer : layer, true),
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

/** Adds what systemd expects of a container. All of it belongs to the sandbox's namespaces. */
void show_container() {
  mount_new("cgroup2", view + "/sys/fs/cgroup", MS_NOSUID | MS_NODEV | MS_NOEXEC);
  const std::string network = view + "/proc/sys/net";
  require(mount(network.c_str(), network.c_str(), nullptr, MS_BIND, nullptr) == 0 &&
              mount("", network.c_str(), nullptr, MS_REMOUNT | MS_BIND, nullptr) == 0,
          "mounting " + network);
  require(mkdir("dev/pts", 0755) == 0 && symlink("pts/ptmx", "dev/ptmx") == 0 &&
              mknod("dev/tty", S_IFCHR | 0666, makedev(5, 0)) == 0,
          "creating terminals");
  mount_new("devpts", view + "/dev/pts", MS_NOSUID | MS_NOEXEC, "ptmxmode=0666,mode=0620,gid=5");
  // A virtual machine needs these two, and neither leads to anything of the server.
  require(mkdir("dev/net", 0755) == 0, "creating /dev/net");
  for (const std::string name : {"dev/kvm", "dev/net/tun"}) {
    struct stat is;
    if (stat(("/" + name).c_str(), &is) != 0 || !S_ISCHR(is.st_mode)) continue;
    require(mknod(name.c_str(), is.st_mode, is.st_rdev) == 0 &&
                chown(name.c_str(), is.st_uid, is.st_gid) == 0,
            name);
  }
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
  const auto folders = request.all("substitute"), dirs = request.all("for");
  for (size_t at = 0; at < dirs.size(); at++) substitute(folders.at(at), dirs[at]);
  show_kernel();
  if (boots(request)) {
    show_container();
    require(chdir(view.c_str()) == 0, "entering the view");
  }
  umask(mask);
  require(syscall(SYS_pivot_root, ".", ".") == 0 && umount2(".", MNT_DETACH) == 0, "pivot_root");
  require((boots(request) || chroot(view.c_str()) == 0) && chdir("/") == 0, "chroot");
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

void enter_view_when_told(const Request& request) {
  char byte;
  if (read(STDIN_FILENO, &byte, 1) != 1) _exit(0);
  require(unshare(CLONE_NEWNS) == 0, "creating a mount namespace");
  enter_view(request);
}

/** The first process of a sandbox, and the one that ends with its command. */
struct Processes {
  pid_t init, command;
};

Processes start_plain(const Request& request, char** command) {
  require(unshare(CLONE_NEWPID) == 0, "creating a PID namespace");
  const pid_t init = fork();
  require(init >= 0, "fork");
  if (init > 0) return {init, init};
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  require(unshare(CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS) == 0, "creating namespaces");
  make_network(request);
  enter_view_when_told(request);
  drop_capabilities();
  _exit(run(command) ? 0 : 1);
}

/** Returns the folder of this process's control group. */
std::string own_cgroup() {
  std::ifstream groups("/proc/self/cgroup");
  for (std::string line; std::getline(groups, line);) {
    if (!line.starts_with("0::")) continue;
    for (const MountInfo& each : read_mounts().value)
      if (each.type == "cgroup2" && is_below(each.point, "/sys/fs/cgroup"))
        return each.point + line.substr(3);
  }
  give_up("cgroup2 is not mounted");
}

/** Waits for SIGUSR1 from the command, and becomes systemd in the view of that process. */
[[noreturn]] void be_systemd(const std::string& program) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigset_t wanted;
  sigemptyset(&wanted);
  sigaddset(&wanted, SIGUSR1);
  sigprocmask(SIG_BLOCK, &wanted, nullptr);
  siginfo_t sender;
  while (sigwaitinfo(&wanted, &sender) < 0) continue;
  require(setns(open_pidfd(sender.si_pid).value.get(), CLONE_NEWNS) == 0, "entering the view");
  const Fd null(open("/dev/null", O_RDWR | O_CLOEXEC));
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO}) dup2(null.get(), fd);
  const char* variables[] = {"container=holdfast", nullptr};
  execle(program.c_str(), program.c_str(), "--unit=basic.target", "--log-target=journal", nullptr,
         variables);
  give_up(program + ": " + strerror(errno));
}

/** Lets units have the limits that the server's systemd could give them. */
void raise_limits() {
  rlimit limit;
  if (prlimit(1, RLIMIT_NOFILE, nullptr, &limit) == 0) setrlimit(RLIMIT_NOFILE, &limit);
}

/**
 * systemd needs capabilities that the plain sandbox drops. In a user namespace, they apply only to
 * the sandbox's own namespaces. Users keep their numbers, so files keep their owners.
 */
Processes start_container(const Request& request, char** command) {
  constexpr int spaces = CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS | CLONE_NEWCGROUP;
  raise_limits();
  // The limits are those of the outer group, which the sandbox cannot see.
  const std::string outer = own_cgroup(), inner = outer + "/sandbox";
  require(mkdir(inner.c_str(), 0755) == 0, inner);
  write_file(inner + "/cgroup.procs", "0");
  const auto init = static_cast<pid_t>(
      syscall(SYS_clone, CLONE_NEWUSER | CLONE_NEWPID | spaces | SIGCHLD, 0, 0, 0, 0));
  require(init >= 0, "creating a user namespace");
  if (init == 0) be_systemd(std::string(request.get("systemd")));
  for (const char* map : {"/uid_map", "/gid_map"})
    write_file("/proc/" + std::to_string(init) + map, "0 0 4294967295");
  const Fd first = open_pidfd(init).value;
  require(setns(first.get(), CLONE_NEWPID) == 0, "entering the PID namespace");
  const pid_t child = fork();
  require(child >= 0, "fork");
  if (child > 0) {
    write_file(outer + "/cgroup.procs", "0");
    return {init, child};
  }
  require(setns(first.get(), spaces) == 0, "entering the namespaces");
  enter_view_when_told(request);
  // The kernel locks the mounts that a user namespace inherits: none can be removed or made
  // writable, and no other /proc or /sys can be mounted that would show more.
  require(setns(first.get(), CLONE_NEWUSER) == 0 && unshare(CLONE_NEWNS) == 0, "locking the view");
  execvp(command[0], command);
  give_up(std::string(command[0]) + ": " + strerror(errno));
}

/** Unlike st_dev, this is the same for all subvolumes of a btrfs. It looks beneath a view. */
dev_t file_system_of(const std::string& path) {
  struct statx is {};
  require(statx(AT_FDCWD, path.c_str(), 0, STATX_MNT_ID, &is) == 0, path);
  const std::vector<MountInfo> mounts = read_mounts().value;
  const auto with_id = [&](int id) { return std::ranges::find(mounts, id, &MountInfo::id); };
  auto found = with_id(int(is.stx_mnt_id));
  if (found != mounts.end() && found->type == "fuse.holdfast-view") found = with_id(found->parent);
  if (found != mounts.end()) return makedev(found->device_major, found->device_minor);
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

/** Moves this process, and its future children, into the sandbox whose first process is `pid`. */
void join_sandbox(const std::string& pid, bool has_systemd) {
  const auto first = open_pidfd(atoi(pid.c_str()));
  const Fd root = open_path("/proc/" + pid + "/root");
  const int spaces = CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC | CLONE_NEWUTS |
                     (has_systemd ? CLONE_NEWUSER : 0);
  require(first.ok() && root.valid() && setns(first.value.get(), spaces) == 0 &&
              fchdir(root.get()) == 0 && chroot(".") == 0,
          "entering the sandbox");
  if (!has_systemd) drop_capabilities();
}

int run_inside(const Request& request, char** command) {
  std::error_code ignored;
  const auto folder = std::filesystem::current_path(ignored);
  join_sandbox(std::string(request.get("pid")), boots(request));
  std::filesystem::current_path(folder, ignored);
  // A terminal sends these to the command too, which decides whether they end it.
  for (const int each : {SIGINT, SIGQUIT}) signal(each, [](int) {});
  const pid_t child = fork();
  require(child >= 0, "entering the sandbox");
  if (child == 0) {
    execvp(command[0], command);
    const int status = errno == ENOENT ? 127 : 126;
    perror(command[0]);
    _exit(status);
  }
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

}  // namespace

int run_sandbox(const char* line, char** command) {
  Request request;
  if (const std::string wrong = parse_request(line, request); !wrong.empty()) give_up(wrong);
  // An inherited descriptor would lead out of the sandbox.
  require(syscall(SYS_close_range, 3, ~0u, 0) == 0, "close_range");
  const std::string scratch(request.get("scratch"));
  if (!scratch.empty()) make_scratch(request, scratch);
  // When memory is short, the kernel ends these processes first.
  write_file("/proc/self/oom_score_adj", "1000");
  if (request.verb == "enter") return run_inside(request, command);
  const auto [init, last] = (boots(request) ? start_container : start_plain)(request, command);
  const auto process = open_pidfd(last);
  require(process.ok(), "pidfd_open");
  dprintf(STDOUT_FILENO, "%d\n", init);
  pollfd ends[] = {{STDIN_FILENO, POLLRDHUP, 0}, {process.value.get(), POLLIN, 0}};
  while (poll(ends, 2, -1) < 0 && errno == EINTR) continue;
  kill(init, SIGKILL);
  int status = 0;
  waitpid(last, &status, 0);
  if (int own = 0; init != last && waitpid(init, &own, 0) > 0 && WIFEXITED(own)) status = own;
  if (!scratch.empty()) remove_tree(scratch);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

}  // namespace holdfast::replica
