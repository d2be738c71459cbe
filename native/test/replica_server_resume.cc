// Kills a server in the middle of a change. The application only sees a pause, and the change is
// made and logged exactly once.

#include <sys/un.h>
#include <sys/xattr.h>

#include "replica/serve/intents.h"
#include "test/privileges.h"
#include "test/replica_server_world.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr int give_up_s = 20;

void send_fd(int socket, FileId id, int fd) {
  iovec part{&id, sizeof id};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  cmsghdr* head = CMSG_FIRSTHDR(&message);
  head->cmsg_level = SOL_SOCKET;
  head->cmsg_type = SCM_RIGHTS;
  head->cmsg_len = CMSG_LEN(sizeof(int));
  std::memcpy(CMSG_DATA(head), &fd, sizeof fd);
  sendmsg(socket, &message, 0);
}

bool receive_fd(int socket, FileId& id, Fd& fd) {
  iovec part{&id, sizeof id};
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof(int))] = {};
  msghdr message{};
  message.msg_iov = &part;
  message.msg_iovlen = 1;
  message.msg_control = control;
  message.msg_controllen = sizeof control;
  if (recvmsg(socket, &message, MSG_DONTWAIT) != sizeof id) return false;
  int number = -1;
  std::memcpy(&number, CMSG_DATA(CMSG_FIRSTHDR(&message)), sizeof number);
  fd.reset(number);
  return true;
}

struct Outcome {
  int error = 0;  // result of the application's call
  bool killed = false;
  std::vector<Kept> records;
};

/**
 * Runs `prepare` with a first server. This server is killed at `at` while `act` runs, and a second
 * one continues. The servers and the application are separate processes.
 */
class Scene {
 public:
  Scene() { REQUIRE(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, sockets_) == 0); }
  ~Scene() {
    close(sockets_[0]);
    close(sockets_[1]);
  }

  Outcome run(KillAt at, const std::function<int()>& prepare, const std::function<int()>& act,
              int spared = 0) {
    {
      auto first = world.make_server();
      REQUIRE(first->mount(0, world.dir.c_str(), world.kept) == 0);
      // From here on, the process to be killed serves the directory.
    }
    for (size_t i = 0; i < intent_slots; i++) world.shared->intents[i].phase = 0;
    int ready[2];
    int go[2];
    REQUIRE((pipe(ready) == 0 && pipe(go) == 0));
    pid_t serving = serve(ready);
    char byte = 0;
    const pid_t application = fork();
    if (application == 0) {
      // The waiting application must not keep the connection alive itself.
      for (int fd = 3; fd < 1024; fd++) {
        if (fd != ready[1] && fd != go[0]) close(fd);
      }
      alarm(give_up_s);
      if (prepare && prepare() != 0) _exit(250);
      if (write(ready[1], "", 1) != 1 || read(go[0], &byte, 1) != 1) _exit(251);
      _exit(act() == 0 ? 0 : errno);
    }
    REQUIRE(read(ready[0], &byte, 1) == 1);
    const uint32_t before = world.memory->count;
    world.memory->spared = spared;
    world.memory->armed = static_cast<int>(at);
    REQUIRE(write(go[1], "", 1) == 1);
    Outcome outcome;
    int status = 0;
    if (at == KillAt::never) {
      waitpid(application, &status, 0);
      kill(serving, SIGKILL);
      waitpid(serving, nullptr, 0);
      outcome.error = WEXITSTATUS(status);
    } else {
      alarm(give_up_s);
      for (int more = at == KillAt::waiting ? also_killed : 0; at == KillAt::waiting; more--) {
        // Each server waits for the log again, to complete the original requests.
        REQUIRE(eventually([&] { return world.memory->waits >= waiters; }));
        usleep(20'000);
        kill(serving, SIGKILL);
        if (more == 0) break;
        waitpid(serving, nullptr, 0);
        world.memory->waits = 0;
        serving = serve(ready);
      }
      waitpid(serving, &status, 0);
      alarm(0);
      outcome.killed = WIFSIGNALED(status);
      world.memory->armed = static_cast<int>(KillAt::never);
      world.memory->full = false;
      world.log->hold_syncs = false;
      if (before_resume) before_resume();
      resume();
      waitpid(application, &status, 0);
      outcome.error = WIFEXITED(status) ? WEXITSTATUS(status) : 255;
    }
    for (uint32_t i = before; i < world.memory->count; i++) {
      outcome.records.push_back(world.memory->records[i]);
    }
    for (const int fd : {ready[0], ready[1], go[0], go[1]}) close(fd);
    return outcome;
  }

  /** Continues with the connection in a separate process. */
  pid_t serve(const int (&ready)[2]) {
    const pid_t serving = fork();
    if (serving == 0) {
      reopen();
      world.options.keep = [this](FileId id, int fd) { send_fd(sockets_[1], id, fd); };
      auto server = world.make_server();
      const bool well = server->adopt(0, world.dir.c_str(), Fd(dup(world.kept.get()))) == 0 &&
                        server->start() == 0;
      if (!well || write(ready[1], "", 1) != 1) _exit(1);
      for (;;) pause();
    }
    char byte = 0;
    REQUIRE(read(ready[0], &byte, 1) == 1);
    return serving;
  }

  /** Opens the table of ids again, as a new process would. */
  void reopen() {
    world.tree.reset();
    world.ids = std::make_unique<Ids>();
    REQUIRE(world.ids->open(world.base + "/ids").ok());
    world.tree = std::make_unique<Tree>(*world.ids, 64);
    REQUIRE(world.tree->add_volume(Fd(dup(world.under.get()))).ok());
  }

  void resume() {
    reopen();
    world.server = world.make_server();
    FileId id = 0;
    for (Fd fd; receive_fd(sockets_[0], id, fd);) world.server->adopt_file(id, std::move(fd));
    REQUIRE(world.server->adopt(0, world.dir.c_str(), Fd(dup(world.kept.get()))) == 0);
    REQUIRE(world.server->start() == 0);
  }

  World world;
  int also_killed = 0;  // for KillAt::waiting: how many more servers die in the same way
  std::function<void()> before_resume;
  int waiters = 1;  // for KillAt::waiting: how many requests must be waiting

 private:
  int sockets_[2];
};

struct Case {
  const char* name;
  Kind kind;
  std::function<int(const std::string&)> prepare;
  std::function<int(const std::string&)> act;
};

int make_file(const std::string& path) {
  const Fd fd(open(path.c_str(), O_CREAT | O_WRONLY, 0644));
  return fd.valid() && write(fd.get(), "abc", 3) == 3 ? 0 : -1;
}

std::vector<Case> cases() {
  using P = const std::string&;
  const auto none = [](P) { return 0; };
  const auto file = [](P d) { return make_file(d + "/f"); };
  return {
      {"create", Kind::create, none,
       [](P d) { return Fd(open((d + "/n").c_str(), O_CREAT | O_EXCL | O_RDWR, 0640)).get() < 0; }},
      {"mkdir", Kind::create, none, [](P d) { return mkdir((d + "/n").c_str(), 0750); }},
      {"mknod", Kind::create, none,
       [](P d) { return mknod((d + "/n").c_str(), S_IFIFO | 0600, 0); }},
      {"symlink", Kind::create, none, [](P d) { return symlink("to", (d + "/n").c_str()); }},
      {"unlink", Kind::unlink, file, [](P d) { return unlink((d + "/f").c_str()); }},
      {"rmdir", Kind::unlink, [](P d) { return mkdir((d + "/f").c_str(), 0755); },
       [](P d) { return rmdir((d + "/f").c_str()); }},
      {"rename", Kind::rename, file,
       [](P d) { return rename((d + "/f").c_str(), (d + "/n").c_str()); }},
      {"rename over", Kind::rename, [](P d) { return make_file(d + "/f") + make_file(d + "/n"); },
       [](P d) { return rename((d + "/f").c_str(), (d + "/n").c_str()); }},
      {"exchange", Kind::rename,
       [](P d) { return make_file(d + "/f") + mkdir((d + "/n").c_str(), 0755); },
       [](P d) {
         return renameat2(AT_FDCWD, (d + "/f").c_str(), AT_FDCWD, (d + "/n").c_str(),
                          RENAME_EXCHANGE);
       }},
      {"link", Kind::link, file, [](P d) { return link((d + "/f").c_str(), (d + "/n").c_str()); }},
      {"setxattr", Kind::set_xattr, file,
       [](P d) { return setxattr((d + "/f").c_str(), "trusted.a", "1", 1, XATTR_CREATE); }},
      {"removexattr", Kind::remove_xattr,
       [](P d) {
         return make_file(d + "/f") + setxattr((d + "/f").c_str(), "trusted.a", "1", 1, 0);
       },
       [](P d) { return removexattr((d + "/f").c_str(), "trusted.a"); }},
      {"chmod", Kind::attributes, file, [](P d) { return chmod((d + "/f").c_str(), 0600); }},
      {"write", Kind::write, file,
       [](P d) {
         const Fd fd(open((d + "/f").c_str(), O_WRONLY));
         return pwrite(fd.get(), "xyz", 3, 3) == 3 ? 0 : -1;
       }},
  };
}

}  // namespace

TEST_CASE("a change goes on where a killed server stopped: made once, in the log once" *
          needs(Privilege::fuse)) {
  for (const KillAt at : {KillAt::reserve, KillAt::before_append, KillAt::after_append,
                          KillAt::before_answer, KillAt::after_answer}) {
    for (const Case& c : cases()) {
      CAPTURE(std::string(c.name));
      CAPTURE(static_cast<int>(at));
      Scene scene;
      const std::string dir = scene.world.dir;
      const Outcome outcome = scene.run(
          at, [&] { return c.prepare(dir); }, [&] { return c.act(dir); });
      CHECK(outcome.error == 0);
      CHECK(outcome.killed);
      // Records of writes and attributes may be repeated without changing the result.
      const bool once = c.kind != Kind::write && c.kind != Kind::attributes &&
                        c.kind != Kind::set_xattr && c.kind != Kind::remove_xattr;
      size_t of_kind = 0;
      for (const Kept& record : outcome.records) of_kind += record.kind == c.kind ? 1 : 0;
      CHECK(of_kind >= 1);
      if (once) CHECK(of_kind == 1);
    }
  }
}

TEST_CASE("a file that becomes replicated gets its name once, wherever the server is killed" *
          needs(Privilege::fuse)) {
  const auto tmpfile = [](const std::string& dir) {
    const Fd fd(open(dir.c_str(), O_TMPFILE | O_RDWR, 0600));
    if (!fd.valid() || write(fd.get(), "text", 4) != 4) return -1;
    const std::string self = "/proc/self/fd/" + std::to_string(fd.get());
    return linkat(AT_FDCWD, self.c_str(), AT_FDCWD, (dir + "/n").c_str(), AT_SYMLINK_FOLLOW);
  };
  const auto move_in = [](const std::string& dir) {
    return rename((dir + "/f.new").c_str(), (dir + "/n").c_str());
  };
  const auto local = [](const std::string& dir) { return make_file(dir + "/f.new"); };
  const auto both = [](const std::string& dir) {
    return make_file(dir + "/f.new") + make_file(dir + "/n");
  };
  const std::vector<Case> all = {
      {"tmpfile", Kind::link, [](const std::string&) { return 0; }, tmpfile},
      {"move in", Kind::link, local, move_in},
      {"move over", Kind::rename, both, move_in}};
  for (const Case& c : all) {
    for (const KillAt at : {KillAt::before_append, KillAt::after_append}) {
      for (int passed = 0; passed < 4; passed++) {
        CAPTURE(std::string(c.name));
        CAPTURE(static_cast<int>(at));
        CAPTURE(passed);
        Scene scene;
        scene.world.options.skip = {".*\\.new"};
        const std::string dir = scene.world.dir;
        const Outcome outcome = scene.run(
            at, [&] { return c.prepare(dir); },
            [&] {
              // From then on, the file is replicated.
              return c.act(dir) != 0 ? -1 : chmod((dir + "/n").c_str(), 0664);
            },
            passed);
        CHECK(outcome.error == 0);
        CHECK(outcome.killed);
        const std::vector<Kept>& r = outcome.records;
        // The expected records are inode, write, inode, the name, and then the later change.
        REQUIRE(r.size() >= 5);
        const std::vector<Kind> end = {Kind::inode, Kind::write, Kind::inode, c.kind,
                                       Kind::attributes};
        for (size_t i = 0; i < end.size(); i++) CHECK(r[r.size() - end.size() + i].kind == end[i]);
        size_t names = 0;
        for (const Kept& record : r) names += record.kind == c.kind ? 1 : 0;
        CHECK(names == 1);
      }
    }
  }
}

TEST_CASE("a file that is open and has no name survives the server" * needs(Privilege::fuse)) {
  Scene scene;
  const std::string dir = scene.world.dir;
  int fd = -1;
  const auto prepare = [&] {
    fd = open((dir + "/f").c_str(), O_CREAT | O_RDWR, 0600);
    if (fd < 0 || write(fd, "kept", 4) != 4) return -1;
    return unlink((dir + "/f").c_str());
  };
  const auto act = [&] {
    if (mkdir((dir + "/n").c_str(), 0755) != 0) return -1;
    char text[8] = {};
    struct stat now {};
    if (pwrite(fd, "more", 4, 4) != 4 || fsync(fd) != 0 || fstat(fd, &now) != 0) return -1;
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    if (pread(fd, text, 8, 0) != 8 || std::memcmp(text, "keptmore", 8) != 0) return -1;
    return close(fd);
  };
  const Outcome outcome = scene.run(KillAt::before_append, prepare, act);
  CHECK(outcome.error == 0);
  CHECK(outcome.killed);
  REQUIRE(outcome.records.size() == 1);
  CHECK(outcome.records[0].kind == Kind::create);
}

TEST_CASE(
    "an answer that waits for the peer outlives several servers, and its change is made once" *
    needs(Privilege::fuse)) {
  struct {
    const char* name;
    bool strict;
    std::function<int(const std::string&)> act;
    Kind kind;
    size_t records;
  } const all[] = {
      {"fsync", false,
       [](const std::string& f) {
         const Fd fd(open(f.c_str(), O_RDWR));
         return pwrite(fd.get(), "xyz", 3, 0) == 3 ? fsync(fd.get()) : -1;
       },
       Kind::write, 1},
      {"write, O_DSYNC", false,
       [](const std::string& f) {
         return pwrite(Fd(open(f.c_str(), O_RDWR | O_DSYNC)).get(), "xyz", 3, 0) == 3 ? 0 : -1;
       },
       Kind::write, 1},
      {"mkdir", true, [](const std::string& f) { return mkdir((f + "d").c_str(), 0755); },
       Kind::create, 1},
  };
  for (const auto& c : all) {
    CAPTURE(std::string(c.name));
    Scene scene;
    scene.also_killed = 2;
    const std::string path = scene.world.path("f");
    REQUIRE(make_file(path) == 0);
    scene.world.log->is_strict = c.strict;
    scene.world.log->hold_syncs = true;
    const Outcome outcome = scene.run(KillAt::waiting, {}, [&] { return c.act(path); });
    CHECK(outcome.error == 0);
    CHECK(outcome.killed);
    size_t of_kind = 0;
    for (const Kept& record : outcome.records) of_kind += record.kind == c.kind ? 1 : 0;
    CHECK(of_kind == c.records);
    CHECK(scene.world.server->status().again == 1);
  }
}

TEST_CASE("what waits for room in the log outlives several servers" * needs(Privilege::fuse)) {
  constexpr int writers = 12;  // more than the server has threads
  Scene scene;
  scene.also_killed = 2;
  const std::string path = scene.world.path("f");
  REQUIRE(make_file(path) == 0);
  scene.world.memory->full = true;
  const auto act = [&] {
    for (int i = 0; i < writers; i++) {
      if (fork() != 0) continue;
      const Fd fd(open(path.c_str(), O_WRONLY));
      // Each request is larger than a page, so that they are stored one after the other.
      const std::string text(9000, static_cast<char>('a' + i));
      const auto size = static_cast<ssize_t>(text.size());
      _exit(pwrite(fd.get(), text.data(), text.size(), i * size) == size ? 0 : 1);
    }
    int failed = 0;
    for (int status = 0; wait(&status) > 0;) failed += status != 0 ? 1 : 0;
    errno = failed;
    return failed == 0 ? 0 : -1;
  };
  const Outcome outcome = scene.run(KillAt::waiting, {}, act);
  CHECK(outcome.error == 0);
  CHECK(outcome.killed);
  std::string text(writers * 9000, 0);
  const Fd fd(open(path.c_str(), O_RDONLY));
  REQUIRE(pread(fd.get(), text.data(), text.size(), 0) == static_cast<ssize_t>(text.size()));
  for (int i = 0; i < writers; i++) {
    CHECK(text.substr(static_cast<size_t>(i) * 9000, 9000) ==
          std::string(9000, static_cast<char>('a' + i)));
  }
}

TEST_CASE(
    "what was answered is not done again: its bytes are still there, and the file has gone on" *
    needs(Privilege::fuse)) {
  Scene scene;
  const std::string path = scene.world.path("f");
  REQUIRE(make_file(path) == 0);
  const auto prepare = [&] {
    // The last request of each server thread is one of these writes.
    const Fd fd(open(path.c_str(), O_WRONLY));
    for (const char* text : {"1", "2", "3", "4", "5", "6", "7", "8"}) {
      if (pwrite(fd.get(), text, 1, 0) != 1) return -1;
    }
    return 0;
  };
  const auto act = [&] { return mkdir(scene.world.path("d").c_str(), 0755); };
  const Outcome outcome = scene.run(KillAt::before_append, prepare, act);
  CHECK(outcome.error == 0);
  CHECK(outcome.killed);
  char text = 0;
  REQUIRE(pread(Fd(openat(scene.world.under.get(), "f", O_RDONLY)).get(), &text, 1, 0) == 1);
  CHECK(text == '8');
  CHECK(scene.world.server->status().again == 1);
}

TEST_CASE("a sync that has failed stays failed, though its server dies before it is answered" *
          needs(Privilege::fuse)) {
  Scene scene;
  const std::string path = scene.world.path("f");
  REQUIRE(make_file(path) == 0);
  scene.world.log->hold_syncs = true;
  scene.before_resume = [&] {
    // Record the failure as the killed server would have done.
    Requests requests(scene.world.requests.get(), scene.world.options.threads);
    requests.inherit(1, [](uint8_t, uint64_t) { return true; });
    Waiting* left = requests.next_left(0);
    REQUIRE(left != nullptr);
    left->error = EIO;
  };
  const auto act = [&] {
    const Fd fd(open(path.c_str(), O_RDWR));
    return pwrite(fd.get(), "xyz", 3, 0) == 3 ? fsync(fd.get()) : -1;
  };
  CHECK(scene.run(KillAt::waiting, {}, act).error == EIO);
}

TEST_CASE("requests can be kept after a kill in the midst of forgetting the last one") {
  const Fd memory = std::move(Requests::make().value);
  const uint8_t request[128] = {};
  Requests::Kept kept{};
  {
    Requests killed(memory.get(), 1);
    REQUIRE(killed.keep(0, request, sizeof request, kept));
  }
  // The server had moved the beginning to the next lap, but not yet the end (see Requests::Head).
  constexpr off_t kept_begin = 24;
  constexpr uint64_t next_lap = 64u << 20;
  REQUIRE(pwrite(memory.get(), &next_lap, sizeof next_lap, kept_begin) == sizeof next_lap);
  Requests next(memory.get(), 1);
  next.inherit(1, [](uint8_t, uint64_t) { return false; });
  CHECK(next.keep(0, request, sizeof request, kept));
}

TEST_CASE(
    "a slot that the new server has freed is not taken for a left one when it is used again") {
  const auto shared = std::make_unique<Shared>();
  Intents killed(shared.get());
  Intents::plan(killed.begin(FUSE_MKDIR, 0, 7), {}, "not made", "");
  Intent* made = killed.begin(FUSE_MKDIR, 0, 8);
  Intents::done(made, 1);

  Intents next(shared.get());
  next.inherit([](uint8_t, uint64_t) { return true; }, [&](Intent& intent) { next.end(&intent); });
  for (uint64_t unique = 100; unique < 100 + intent_slots - 1; unique++) {
    next.begin(FUSE_OPEN, 0, unique);
    REQUIRE(next.left(0, unique) == nullptr);
  }
  CHECK(next.left(0, 7) == nullptr);
  CHECK(next.left(0, 8) == made);
}
