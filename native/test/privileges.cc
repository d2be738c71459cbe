#include "test/privileges.h"

#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include <map>

#include "test/replica_scratch.h"

namespace holdfast {

namespace {

// The probes do not use the engines, so that a bug in an engine cannot cause a skip.

bool can_manage_files(const char* folder) {
  const Fd fd(open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  alignas(file_handle) char room[sizeof(file_handle) + MAX_HANDLE_SZ];
  auto* handle = reinterpret_cast<file_handle*>(room);
  handle->handle_bytes = MAX_HANDLE_SZ;
  int mount_id = 0;
  return name_to_handle_at(AT_FDCWD, folder, handle, &mount_id, 0) == 0 &&
         Fd(open_by_handle_at(fd.get(), handle, O_RDONLY | O_CLOEXEC)).valid() &&
         fsetxattr(fd.get(), "trusted.probe", "", 0, 0) == 0 &&
         mknodat(fd.get(), "null", S_IFCHR | 0600, makedev(1, 3)) == 0 &&
         fchownat(fd.get(), "null", 1, 1, 0) == 0;
}

bool can_mount(const char* folder) {
  return unshare(CLONE_NEWNS) == 0 && mount("", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
         mount("probe", folder, "tmpfs", 0, nullptr) == 0;
}

bool can_mount_fuse(const char* folder) {
  const Fd device(open("/dev/fuse", O_RDWR | O_CLOEXEC));
  std::string options = "rootmode=40000,user_id=0,group_id=0,fd=";
  options += std::to_string(device.get());
  return device.valid() && can_mount(folder) &&
         mount("probe", folder, "fuse", 0, options.c_str()) == 0;
}

bool can_create_network(const char*) {
  // This option needs CAP_NET_ADMIN, as adding an address does.
  const int on = 1;
  return unshare(CLONE_NEWNET) == 0 &&
         setsockopt(socket(AF_INET, SOCK_DGRAM, 0), SOL_SOCKET, SO_DEBUG, &on, sizeof on) == 0;
}

bool can_run_in_real_time(const char*) {
  const sched_param lowest{1};
  return sched_setscheduler(0, SCHED_FIFO, &lowest) == 0;
}

/** Runs a probe in a child process, whose namespaces and mounts end with it. */
bool succeeds(bool (*probe)(const char* folder)) {
  const replica::test::Scratch scratch;
  const pid_t child = fork();
  if (child == 0) _exit(probe(scratch.path.c_str()) ? 0 : 1);
  int status = 0;
  if (child < 0 || waitpid(child, &status, 0) != child) std::abort();
  return status == 0;
}

/** Returns why the privilege is missing, or nullptr if this process has it. */
const char* obstacle(Privilege privilege) {
  if (privilege == Privilege::network) {
    return succeeds(can_create_network) ? nullptr
                                        : "this process cannot set up a network namespace";
  }
  if (privilege == Privilege::real_time) {
    return succeeds(can_run_in_real_time) ? nullptr : "this process cannot run in real time";
  }
  if (privilege == Privilege::fuse && !succeeds(can_mount_fuse)) {
    return "this process cannot mount a FUSE file system";
  }
  if (privilege == Privilege::mounts && !succeeds(can_mount)) {
    return "this process cannot mount a file system";
  }
  if (succeeds(can_manage_files)) return nullptr;
  return "this process cannot use file handles, trusted attributes, device files or other owners";
}

}  // namespace

void needs::fill(doctest::TestCaseData& test) const {
  static std::map<Privilege, const char*> obstacles;
  if (!obstacles.contains(privilege)) obstacles[privilege] = obstacle(privilege);
  if (obstacles[privilege] == nullptr) return;
  test.m_skip = true;
  // tools/native-tests.mjs reads the reason from doctest's list of cases, which has no other field
  // for it.
  test.m_test_suite = obstacles[privilege];
}

}  // namespace holdfast
