#include <fcntl.h>
#include <linux/fs.h>
#include <linux/loop.h>
#include <linux/magic.h>
#include <poll.h>
#include <sched.h>
#include <spawn.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>

// Before glibc 2.36, this header compiles only after sys/mount.h.
#include <linux/mount.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "replica/files/orphanage.h"
#include "replica/files/tree.h"
#include "replica/worker/control.h"
#include "replica/worker/guard.h"
#include "replica/worker/holder.h"
#include "replica/worker/image.h"
#include "replica/worker/mounts.h"

namespace holdfast::replica::image {
namespace {

constexpr uint64_t mib = 1 << 20;
constexpr uint32_t loop_major = 7;
constexpr unsigned long ext4_resize = _IOW('f', 16, uint64_t);
constexpr int flush_ms = 1000;
/** How long a keeper waits for the next agent to replace it. */
constexpr unsigned linger_s = 300;
/** A process that has just been killed keeps its mounts for a moment. */
constexpr int busy_ms = 1000, busy_pause_ms = 10;
/** What an image must leave free beneath it, for the engine and for everything else. */
constexpr uint64_t spare_bytes = 128 * mib;

/** The kernels of both servers must know these, whatever their mke2fs would choose. */
constexpr const char* features =
    "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,"
    "large_file,huge_file,dir_nlink,extra_isize,metadata_csum";

struct Volume {
  std::string store, dir;
  uint64_t bytes = 0;

  std::string image() const { return store + "/" + file_name; }
  std::string draft() const { return store + "/" + draft_name; }
};

Fd open_folder(const std::string& path) {
  Fd folder(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  require(folder.valid(), path);
  if (!lies_at(folder.get(), path)) give_up(path + " is reached through a symbolic link", refused);
  return folder;
}

/** Returns the mount of a volume, if it is the topmost one at `dir`. Its engine may be gone. */
std::optional<MountInfo> volume_at(const std::string& dir) {
  const auto top = mount_at(dir);
  const bool is_ours = top && top->type == "ext4" && top->device_major == loop_major &&
                       top->root == std::string("/") + root_name;
  return is_ours ? top : std::nullopt;
}

/** A volume is no more permissive than the file system that holds its image. */
unsigned flags_of(const Fd& file) {
  struct statvfs is {};
  require(fstatvfs(file.get(), &is) == 0, "statfs");
  return (is.f_flag & ST_NOSUID ? MOUNT_ATTR_NOSUID : 0) |
         (is.f_flag & ST_NODEV ? MOUNT_ATTR_NODEV : 0) |
         (is.f_flag & ST_NOEXEC ? MOUNT_ATTR_NOEXEC : 0);
}

/** Any other way to the image would bypass the replication. */
void require_engine(const Fd& file) {
  struct statfs is {};
  require(fstatfs(file.get(), &is) == 0, "statfs");
  if (is.f_type != FUSE_SUPER_MAGIC) give_up("the replication engine does not serve its image");
}

/** Allocates every block of an image, which the engine repeats on the other servers. */
void reserve(const Fd& file, uint64_t bytes) {
  struct stat is {};
  struct statvfs disk {};
  require(fstat(file.get(), &is) == 0 && fstatvfs(file.get(), &disk) == 0, "stat");
  const uint64_t size = uint64_t(is.st_size), free = uint64_t{disk.f_bavail} * disk.f_frsize;
  if (bytes > size && bytes - size + spare_bytes > free) {
    give_up("its image needs " + std::to_string((bytes - size + spare_bytes) / mib) +
            " MiB of free space on each server, but one has only " + std::to_string(free / mib));
  }
  require(fallocate(file.get(), 0, 0, off_t(std::max(bytes, size))) == 0 && fsync(file.get()) == 0,
          "reserving the space of its image");
}

void format(const std::string& path, uint64_t bytes) {
  // A view keeps the replayed journal in memory, so it must not be large.
  const std::string journal = "size=" + std::to_string(std::clamp(bytes / mib / 32, 4ul, 128ul));
  const char* words[] = {"mke2fs",     "-qF",
                         "-t",         "ext4",
                         "-b",         "4096",
                         "-I",         "256",
                         "-i",         "8192",
                         "-m",         "0",
                         "-O",         features,
                         "-J",         journal.c_str(),
                         "-E",         "nodiscard,lazy_itable_init=1,lazy_journal_init=1",
                         path.c_str(), nullptr};
  pid_t pid = 0;
  errno = posix_spawnp(&pid, words[0], nullptr, nullptr, const_cast<char**>(words), environ);
  if (errno == ENOENT) give_up("mke2fs is not installed; it belongs to e2fsprogs", refused);
  require(errno == 0, words[0]);
  int status = 0;
  if (waitpid(pid, &status, 0) != pid || status != 0) give_up("mke2fs has failed");
}

/** Makes an empty volume, whose root gets the owner and the mode of the directory. */
void create_draft(const Volume& volume) {
  struct stat root {};
  require(fstat(open_folder(volume.dir).get(), &root) == 0, volume.dir);
  const Fd file = open_file(volume.draft(), O_RDWR | O_CREAT | O_TRUNC);
  require(file.valid(), volume.store);
  reserve(file, volume.bytes);
  format(volume.draft(), volume.bytes);
  const Fd whole = mount_whole(Loop::attach(file));
  require(mkdirat(whole.get(), root_name, 0700) == 0, "creating its root");
  const Fd files(openat(whole.get(), root_name, O_RDONLY | O_CLOEXEC));
  require(fchown(files.get(), root.st_uid, root.st_gid) == 0 &&
              fchmod(files.get(), root.st_mode & 07777) == 0 && syncfs(files.get()) == 0,
          "creating its root");
}

void create(const Volume& volume) {
  create_draft(volume);
  require(rename(volume.draft().c_str(), volume.image().c_str()) == 0 &&
              fsync(open_folder(volume.store).get()) == 0,
          volume.image());
}

/** Returns 0 if everything written so far is durable, and the file system still takes writes. */
int flush(const Fd& folder, struct statvfs& space) {
  // A full volume is the application's concern.
  if (syncfs(folder.get()) != 0 && errno != ENOSPC && errno != EDQUOT) return errno;
  // On Linux 6.1, syncfs succeeds on a file system that has given up.
  if (fsync(folder.get()) != 0 || fstatvfs(folder.get(), &space) != 0) return errno;
  return (space.f_flag & ST_RDONLY) != 0 ? EROFS : 0;
}

bool is_mounted_anywhere(const Loop& loop) {
  return !Fd(open(loop.path.c_str(), O_RDONLY | O_EXCL | O_CLOEXEC)).valid() && errno == EBUSY;
}

/**
 * Whoever keeps the file system after this gets errors. Its loop device may stay, but leads only to
 * a FUSE connection that ends with the role.
 */
void remove_mount(const std::string& dir, const MountInfo& found) {
  const Loop loop = Loop::find(found.device_minor);
  if (const Fd folder(open(dir.c_str(), O_RDONLY | O_CLOEXEC)); folder.valid())
    (void)syncfs(folder.get());
  bool lazy = false;
  errno = unmount(dir, busy_ms, lazy);
  require(errno == 0, "unmounting " + dir);
  for (int waited_ms = lazy ? busy_ms : 0; is_mounted_anywhere(loop); waited_ms += busy_pause_ms) {
    if (waited_ms < busy_ms) {
      usleep(busy_pause_ms * 1000);
      continue;
    }
    printf("busy\n");
    fflush(stdout);
    return shut_down(Fd(openat(mount_whole(loop).get(), ".", O_RDONLY | O_CLOEXEC)), true);
  }
}

void make_store(const Volume& volume) {
  std::string path;
  for (const auto& part : std::filesystem::path(volume.store).relative_path()) {
    path += "/" + part.string();
    if (mkdir(path.c_str(), path == volume.store ? 0700 : 0755) == 0)
      (void)fsync(open_folder(std::filesystem::path(path).parent_path()).get());
    struct stat is {};
    require(fstat(open_folder(path).get(), &is) == 0, path);
    const bool is_shared = path != volume.store && (is.st_mode & S_ISVTX) != 0;
    if (is.st_uid != 0 || ((is.st_mode & 022) != 0 && !is_shared))
      give_up("a user other than root can change " + path + ", which holds its image", refused);
  }
}

/** The kernel refuses a lease while a file is open for writing, even by a loop device. */
void require_unused(const std::string& path) {
  const Fd file = open_file(path, O_RDONLY);
  signal(SIGIO, SIG_IGN);
  const auto is_used = [&] {
    return fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
  };
  for (int waited_ms = 0; file.valid() && is_used(); waited_ms += busy_pause_ms) {
    if (waited_ms >= busy_ms) give_up(path + " is mounted, or open for writing", refused);
    usleep(busy_pause_ms * 1000);
  }
}

void prepare(const Volume& volume) {
  const std::filesystem::path dir(volume.dir);
  require(mkdirat(open_folder(dir.parent_path()).get(), dir.filename().c_str(), 0755) == 0 ||
              errno == EEXIST,
          volume.dir);
  // A dead engine has left this, and the next one removes it.
  if (const auto top = mount_at(volume.store); top && top->type == "fuse.holdfast") return;
  make_store(volume);
  if (open_file(volume.image(), O_PATH).valid()) return require_unused(volume.image());
  std::vector<std::string> names;
  errno = list_names(open_folder(volume.dir).get(), names);
  require(errno == 0, volume.dir);
  const auto is_data = [](const std::string& name) {
    return name != "lost+found" && !name.starts_with(".holdfast");
  };
  if (std::ranges::any_of(names, is_data))
    give_up("this server has no image yet, and one would hide the files that are there", refused);
}

void mount_volume(const Volume& volume) {
  // The command of a previous agent may still be at work.
  const Fd store = open_folder(volume.store);
  require(flock(store.get(), LOCK_EX) == 0, volume.store);
  if (const auto found = volume_at(volume.dir)) {
    struct statvfs space {};
    if (flush(Fd(open(volume.dir.c_str(), O_RDONLY | O_CLOEXEC)), space) == 0) return;
    remove_mount(volume.dir, *found);
  }
  require_engine(store);
  if (!open_file(volume.image(), O_PATH).valid()) create(volume);
  const Fd file = open_file(volume.image(), O_RDWR);
  require_engine(file);
  attach(mount_files(Loop::attach(file), volume.dir, flags_of(file)), volume.dir);
}

void guard(const Request& request, const std::string& dir) {
  const size_t index = strtoul(std::string(request.get("index")).c_str(), nullptr, 10);
  const Failure failure = Guard(std::string(request.get("state")), index, dir).raise();
  if (failure.failed()) give_up(failure.text);
}

void unmount_volume(const Request& request, const std::string& dir) {
  if (const auto found = volume_at(dir)) remove_mount(dir, *found);
  guard(request, dir);
}

/** A directory without an image is left alone, because its files may have to be moved away. */
void guard_existing(const Request& request, const Volume& volume) {
  if (!volume_at(volume.dir) && access(volume.image().c_str(), F_OK) == 0)
    guard(request, volume.dir);
}

void watch(const std::string& dir) {
  struct stat first {};
  require(stat(dir.c_str(), &first) == 0, dir);
  if (!volume_at(dir)) give_up("another program has unmounted it");
  std::string told;
  for (pollfd caller{STDIN_FILENO, POLLIN, 0}; caller.revents == 0; poll(&caller, 1, flush_ms)) {
    // An open folder would keep the mount busy.
    const Fd folder = open_folder(dir);
    struct stat is {};
    require(fstat(folder.get(), &is) == 0, dir);
    if (is.st_dev != first.st_dev) give_up("another program has unmounted it");
    struct statvfs space {};
    if (const int error = flush(folder, space); error != 0) {
      shut_down(folder, false);
      give_up(std::string("its file system has failed: ") + strerror(error));
    }
    Line line("space");
    line.add("size", space.f_blocks * space.f_frsize).add("free", space.f_bavail * space.f_frsize);
    line.add("files", space.f_files).add("free_files", space.f_ffree);
    if (line.text() != told) dprintf(STDOUT_FILENO, "%s\n", (told = line.text()).c_str());
  }
}

/**
 * The kernel aborts a FUSE connection when its last descriptor is closed, and `sync` then returns
 * without an error. With these copies, it waits even if the whole engine has died.
 */
void keep(const std::string& worker) {
  const Result<Fd> process = open_pidfd(atoi(worker.c_str()));
  errno = process.error;
  require(process.ok(), "the engine's worker");
  std::vector<Fd> kept;
  std::error_code error;
  for (std::filesystem::directory_iterator at("/proc/" + worker + "/fd", error), end; at != end;
       at.increment(error)) {
    if (std::filesystem::read_symlink(*at, error) != "/dev/fuse") continue;
    const int number = atoi(at->path().filename().c_str());
    kept.emplace_back(int(syscall(SYS_pidfd_getfd, process.value.get(), number, 0)));
    require(kept.back().valid() || errno == EBADF, "pidfd_getfd");
  }
  pollfd ended{process.value.get(), POLLIN, 0};
  if (kept.empty() || poll(&ended, 1, 0) != 0) give_up("the engine's worker serves nothing");
  signal(SIGPIPE, SIG_IGN);
  dprintf(STDOUT_FILENO, "kept\n");
  (void)getchar();
  sleep(linger_s);
}

void grow(const Volume& volume) {
  const auto found = volume_at(volume.dir);
  const Fd file = open_file(volume.image(), O_RDWR);
  if (!found || !file.valid()) give_up("it is not mounted");
  require_engine(file);
  reserve(file, volume.bytes);
  const Loop loop = Loop::find(found->device_minor);
  constexpr uint64_t superblock = 1024, count_low = 0x4, count_high = 0x150;
  uint32_t low = 0, high = 0;
  uint64_t bytes = 0;
  require(ioctl(loop.device.get(), LOOP_SET_CAPACITY, 0) == 0 &&
              ioctl(loop.device.get(), BLKGETSIZE64, &bytes) == 0 &&
              pread(loop.device.get(), &low, sizeof low, superblock + count_low) > 0 &&
              pread(loop.device.get(), &high, sizeof high, superblock + count_high) > 0,
          loop.path);
  const uint64_t blocks = bytes / block_size, present = uint64_t{high} << 32 | low;
  // ext4 leaves out a last group of blocks that is too small for its own tables.
  if (blocks < present + 16 * mib / block_size) return;
  const Fd folder = open_folder(volume.dir);
  if (ioctl(folder.get(), ext4_resize, &blocks) == 0) return;
  if (errno == EPERM) give_up("Holdfast runs without the capability CAP_SYS_RESOURCE");
  require(false, "enlarging its file system");
}

[[noreturn]] void become(char** program) {
  execvp(program[0], program);
  const int status = errno == ENOENT ? 127 : 126;
  perror(program[0]);
  _exit(status);
}

[[noreturn]] void show(const Request& request, char** program) {
  const auto stores = request.all("store"), dirs = request.all("dir");
  std::vector<std::pair<Fd, unsigned>> overlays;
  for (const std::string& store : stores) {
    const Fd file = open_file(Volume{store, ""}.image(), O_RDONLY | O_DIRECT);
    if (!file.valid()) give_up("the volume in " + store + " has not been created yet");
    overlays.emplace_back(open_overlay(file), flags_of(file) | MOUNT_ATTR_RDONLY);
  }
  // The overlays stay behind. One that ended last in this namespace would wait for itself there.
  std::error_code ignored;
  const auto folder = std::filesystem::current_path(ignored);
  leave_mount_namespace();
  for (size_t at = 0; at < overlays.size() && at < dirs.size(); at++) {
    const auto& [file, flags] = overlays[at];
    attach(mount_files(Loop::attach(file, block_size), dirs[at], flags), dirs[at]);
  }
  std::filesystem::current_path(folder, ignored);
  become(program);
}

/** With `bytes`, this works on the draft, which it creates if there is none. */
int copy(const Volume& volume, char** program) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  leave_mount_namespace();
  const std::string path = volume.bytes > 0 ? volume.draft() : volume.image();
  make_store(volume);
  if (volume_at(volume.dir)) give_up("its image is mounted there by hand", refused);
  require_unused(path);
  if (volume.bytes > 0 && !open_file(path, O_PATH).valid()) create_draft(volume);
  const Fd file = open_file(path, O_RDWR);
  require(file.valid(), path);
  const std::string plain = volume.store + "/plain", inside = volume.store + "/volume";
  require(mount("tmpfs", volume.store.c_str(), "tmpfs", 0, "mode=0700") == 0 &&
              chdir(volume.store.c_str()) == 0 && mkdir("plain", 0) == 0 && mkdir("volume", 0) == 0,
          volume.store);
  // The application's account may exchange its folders for links while root copies them.
  attach(copy_mount(volume.dir, MOUNT_ATTR_NOSYMFOLLOW), plain);
  attach(mount_files(Loop::attach(file), inside, MOUNT_ATTR_NOSYMFOLLOW), inside);
  const Fd ends[] = {open_folder(plain), open_folder(inside)};
  const auto sync_both = [&] {
    for (const Fd& end : ends) require(syncfs(end.get()) == 0, "syncing the copy");
  };
  // After this, even a store to a mapped page changes the times of its file.
  sync_both();
  // All processes of the program end with this one.
  const pid_t child = unshare(CLONE_NEWPID) == 0 ? fork() : -1;
  require(child >= 0, "fork");
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    become(program);
  }
  int status = 0;
  require(waitpid(child, &status, 0) == child, "waitpid");
  sync_both();
  return status == 0 ? 0 : failed;
}

}  // namespace

int run_command(const char* line, char** program) {
  // Whoever looks for the engine's processes by their name does not mean these.
  prctl(PR_SET_NAME, "holdfast-volume");
  Request request;
  if (const std::string wrong = parse_request(line, request); !wrong.empty()) give_up(wrong);
  const Volume volume{std::string(request.get("store")), std::string(request.get("dir")),
                      strtoull(std::string(request.get("bytes")).c_str(), nullptr, 10) / mib * mib};
  const std::string& verb = request.verb;
  if (verb == "prepare")
    prepare(volume);
  else if (verb == "mount")
    mount_volume(volume);
  else if (verb == "unmount")
    unmount_volume(request, volume.dir);
  else if (verb == "guard")
    guard_existing(request, volume);
  else if (verb == "watch")
    watch(volume.dir);
  else if (verb == "keep")
    keep(std::string(request.get("worker")));
  else if (verb == "grow")
    grow(volume);
  else if (verb == "show" && program[0] != nullptr)
    show(request, program);
  else if (verb == "copy" && program[0] != nullptr)
    return copy(volume, program);
  else
    give_up("--volume has no such request");
  return 0;
}

}  // namespace holdfast::replica::image
