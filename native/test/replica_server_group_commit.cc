// Which writes a sync covers when several threads share a file.

#include <linux/futex.h>
#include <sys/syscall.h>

#include <fstream>
#include <random>
#include <thread>

#include "replica/serve/sync_call.h"
#include "replica/wire/faults.h"
#include "test/privileges.h"
#include "test/replica_server_world.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

Faults planted;

/** A process that makes each call when it is told to. */
class Actor {
 public:
  /** `calls` gets a function that waits for the next order. It must not allocate memory. */
  template <typename Calls>
  explicit Actor(Calls calls) : steps_(share<Steps>()), id_(fork()) {
    REQUIRE(id_ >= 0);
    if (id_ > 0) return;
    calls([this] {
      const int reached = ++steps_->reached;
      while (steps_->ordered < reached) futex(FUTEX_WAIT, reached - 1);
    });
    steps_->reached++;
    syscall(SYS_exit_group, 0);
  }
  ~Actor() {
    kill(id_, SIGKILL);
    waitpid(id_, nullptr, 0);
    munmap(steps_, sizeof *steps_);
  }

  Actor(const Actor&) = delete;
  Actor& operator=(const Actor&) = delete;

  void begin() {
    steps_->ordered++;
    futex(FUTEX_WAKE, 1);
  }
  bool has_returned() const { return steps_->reached > steps_->ordered; }
  /** Makes the next call, and waits until it returns. */
  void call() {
    begin();
    REQUIRE(eventually([&] { return has_returned(); }));
  }
  /** Makes the next call, and waits until it sleeps in the queue of an inode's lock. */
  void queue() {
    begin();
    REQUIRE(eventually([&] {
      const int number = atoi(proc("syscall").c_str());
      const bool is_in_call =
          number == SYS_pwrite64 || number == SYS_fsync || number == SYS_fdatasync;
      return is_in_call && proc("stat").find(") D ") != std::string::npos;
    }));
  }
  std::string proc(const char* name) const {
    std::string line;
    std::getline(std::ifstream("/proc/" + std::to_string(id_) + '/' + name), line);
    return line;
  }
  uint32_t id() const { return static_cast<uint32_t>(id_); }

 private:
  struct Steps {
    std::atomic<int> ordered, reached;
  };

  void futex(int operation, int value) {
    syscall(SYS_futex, &steps_->ordered, operation, value, nullptr);
  }

  Steps* steps_;
  pid_t id_;
};

auto writes(const Fd& file) {
  return [fd = file.get()](auto order) {
    order();
    if (pwrite(fd, "w", 1, 8192) != 1) _exit(1);
  };
}

auto syncs(const Fd& file) {
  return [fd = file.get()](auto order) {
    order();
    if (fdatasync(fd) != 0) _exit(1);
  };
}

/** A file on a mount whose peer acknowledges only when the test says so. */
struct SharedFile {
  explicit SharedFile(bool is_exported = false) {
    w.options.exported = is_exported;
    w.mount();
    fd.reset(open(w.path("shared").c_str(), O_CREAT | O_RDWR | O_CLOEXEC, 0644));
    REQUIRE(ftruncate(fd.get(), 16384) == 0);
  }

  /** Lets `writer` keep the lock of the file until the next acknowledgement. */
  void lock(Actor& writer) {
    w.log->is_strict = w.log->hold_syncs = true;
    writer.begin();
    await_request();
    w.log->is_strict = false;
  }
  /** Waits until a request waits for the peer, and returns the LSN that it needs. */
  Lsn await_request() {
    REQUIRE(eventually([&] { return w.log->waiting() > 0; }));
    return w.log->synced();
  }
  void unlock() {
    w.log->hold_syncs = false;
    w.log->acknowledge();
  }

  World w;
  Fd fd;
};

/** What the tested thread does while another one flushes the file. */
enum class Case {
  syncs,
  syncs_exported,
  syncs_metadata,
  syncs_mapping,
  syncs_other_file,
  sleeps,
  sleeps_and_copies
};

/**
 * The tested thread writes, a second one syncs, and a third one writes. The tested thread's sync
 * reaches the server last. Returns true if it waits for everything, and false if it omits the third
 * thread's write.
 */
bool covers_later_write(Case what) {
  SharedFile file(what == Case::syncs_exported), elsewhere;
  const int fd = file.fd.get();
  Actor tested([&](auto order) {
    writes(file.fd)(order);
    if (what == Case::syncs_other_file) syncs(elsewhere.fd)(order);
    order();
    off_t from = 8192, to = 0;
    if (what == Case::sleeps_and_copies && copy_file_range(fd, &from, fd, &to, 1, 0) != 1) _exit(1);
    if ((what == Case::syncs_metadata ? fsync(fd) : fdatasync(fd)) != 0) _exit(1);
  });
  Actor mapper([&](auto order) {
    order();
    *static_cast<volatile char*>(mmap(nullptr, 1, PROT_WRITE, MAP_SHARED, fd, 0)) = 'm';
    order();
  });
  Actor first(writes(file.fd)), flusher(syncs(file.fd)), later(writes(file.fd));
  Actor first_elsewhere(writes(elsewhere.fd));

  tested.call();
  file.lock(first);
  elsewhere.lock(first_elsewhere);
  flusher.queue();
  later.queue();
  const bool sleeps = what == Case::sleeps || what == Case::sleeps_and_copies;
  if (!sleeps) tested.queue();
  file.w.log->acknowledge();
  const Lsn flushed = file.await_request();
  // If the server has not looked by then, the sync covers everything.
  usleep(20'000);
  if (what == Case::syncs_mapping) mapper.call();
  elsewhere.unlock();
  file.w.log->acknowledge();
  REQUIRE(eventually([&] { return later.has_returned(); }));
  if (sleeps || what == Case::syncs_other_file) {
    REQUIRE(eventually([&] { return tested.has_returned(); }));
    tested.begin();
  }

  const Lsn needed = file.await_request();
  const bool covers = needed == file.w.log->last();
  CHECK(needed >= flushed);
  CHECK(file.w.server->status().shared_syncs == (covers ? 0 : 1));
  CHECK_FALSE(tested.has_returned());
  file.unlock();
  CHECK(eventually([&] { return tested.has_returned(); }));
  return covers;
}

bool ever_omits_later_write(Case what) {
  for (int attempt = 0; attempt < 200; attempt++) {
    if (!covers_later_write(what)) return true;
  }
  return false;
}

std::string call_line(uint64_t number, const char* descriptor, const char* stack) {
  return std::to_string(number) + ' ' + descriptor + " 0x0 0x1 0x2 0x3 0x4 " + stack + " 0x7f10\n";
}

}  // namespace

const Faults* holdfast::replica::faults_of_environment() {
  return &planted;
}

TEST_CASE("group commit: a sync that waited during a flush needs no other" *
          needs(Privilege::fuse)) {
  CHECK(ever_omits_later_write(Case::syncs));
  CHECK(ever_omits_later_write(Case::syncs_exported));
}

TEST_CASE("group commit: a doubtful sync covers all writes, unless a bug is planted" *
          needs(Privilege::fuse)) {
  Case what{};
  bool Faults::*bug = nullptr;
  SUBCASE("it is called after the flush") {
    what = Case::sleeps, bug = &Faults::sync_assumed;
  }
  SUBCASE("during the flush, its thread synced a file of another file system") {
    what = Case::syncs_other_file, bug = &Faults::sync_of_any_file;
  }
  SUBCASE("it writes a mapping back") {
    what = Case::syncs_mapping, bug = &Faults::sync_ignores_mapping;
  }
  SUBCASE("it is an fsync, and the flush was only an fdatasync") {
    what = Case::syncs_metadata, bug = &Faults::sync_trusts_flush;
  }
  for (int round = 0; round < 3; round++) CHECK(covers_later_write(what));
  planted.*bug = true;
  CHECK(ever_omits_later_write(what));
  planted = {};
}

TEST_CASE("group commit: a thread that was wrongly seen in a sync still gets its own copy synced" *
          needs(Privilege::fuse)) {
  planted.sync_assumed = true;
  for (int round = 0; round < 3; round++) CHECK(covers_later_write(Case::sleeps_and_copies));
  planted = {};
}

TEST_CASE("group commit: a call is found only for its file, and ends with its thread" *
          needs(Privilege::fuse)) {
  SharedFile file;
  struct stat is {};
  REQUIRE(fstat(file.fd.get(), &is) == 0);
  CHECK(device_of_mount(file.w.dir.c_str()) == is.st_dev);
  const SeenFile seen{is.st_dev, is.st_ino};
  std::optional<SyncCall> call;
  {
    Actor first(writes(file.fd)), writer(writes(file.fd)), syncer(syncs(file.fd));
    file.lock(first);
    writer.queue();
    syncer.queue();
    CHECK_FALSE(SyncCall::find(writer.id(), seen));
    CHECK_FALSE(SyncCall::find(syncer.id(), {is.st_dev, is.st_ino + 1}));
    CHECK_FALSE(SyncCall::find(syncer.id(), {is.st_dev + 1, is.st_ino}));
    call = SyncCall::find(syncer.id(), seen);
    REQUIRE(call);
    CHECK(call->thread_lives());
    file.unlock();
  }
  CHECK_FALSE(call->thread_lives());
}

TEST_CASE(
    "group commit: a main thread that execve could replace is left out, unless a bug is planted" *
    needs(Privilege::fuse)) {
  SharedFile file;
  struct stat is {};
  REQUIRE(fstat(file.fd.get(), &is) == 0);
  const auto is_found = [&](pid_t thread) {
    return SyncCall::find(static_cast<uint32_t>(thread), {is.st_dev, is.st_ino}).has_value();
  };
  Actor first(writes(file.fd));
  file.lock(first);
  std::atomic<pid_t> other_id = 0;
  std::thread other([&] {
    other_id = gettid();
    fdatasync(file.fd.get());
  });
  std::thread judge([&] {
    CHECK(eventually([&] { return is_found(other_id); }));
    planted.sync_ignores_exec = true;
    CHECK(eventually([&] { return is_found(getpid()); }));
    planted = {};
    CHECK_FALSE(is_found(getpid()));
    file.unlock();
  });
  fdatasync(file.fd.get());
  judge.join();
  other.join();
}

TEST_CASE("group commit: only a whole line about a sync of a 64-bit program names a descriptor") {
  const char* stack = "0x7ffc00001000";
  CHECK(descriptor_being_synced(call_line(SYS_fsync, "0x1f", stack)) == 31);
  CHECK(descriptor_being_synced(call_line(SYS_fdatasync, "0x0", stack)) == 0);
  CHECK_FALSE(descriptor_being_synced(call_line(SYS_pwrite64, "0x3", stack)));
  CHECK_FALSE(descriptor_being_synced(call_line(SYS_fsync, "0x3", "0xffc01000")));
  CHECK_FALSE(descriptor_being_synced(call_line(SYS_fsync, "0x100000003", stack)));
  for (const char* line : {"", "running\n", "-1 0x7ffc00001000 0x7f10\n"}) {
    CHECK_FALSE(descriptor_being_synced(line));
  }
  std::mt19937_64 random(44);
  const std::string whole = call_line(SYS_fsync, "0x3", stack);
  for (int round = 0; round < 5000; round++) {
    std::string line = whole;
    const size_t at = random() % line.size();
    CHECK_FALSE(descriptor_being_synced(line.substr(0, at)));
    line.insert(at, 1, "-+, \t\nz"[random() % 8]);
    CHECK_FALSE(descriptor_being_synced(line));
  }
}
