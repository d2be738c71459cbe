#include <doctest/doctest.h>
#include <sys/xattr.h>

#include <thread>

#include "replica/files/locks.h"
#include "replica/files/verify.h"
#include "replica/wire/log.h"
#include "test/privileges.h"
#include "test/replica_copy.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

/** Keeps the appended records, and has room for a limited number. */
struct Collector final : Log {
  explicit Collector(const Tail& after) : start{0, after}, tail(after) {}

  bool reserve(size_t size, const Waiter& ready) override {
    if (room == 0) {
      waiter = ready;
      return false;
    }
    room--;
    reserved += size;
    return true;
  }
  void release(size_t size) override { reserved -= size; }
  Lsn append(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload) override {
    RecordHead head{};
    head.kind = static_cast<uint16_t>(kind);
    head.flags = flags;
    head.file = file;
    measure_payload(payload, head);
    const size_t at = bytes.size();
    bytes.resize(at + record_size(head.payload_size));
    reserved -= record_size(head.payload_size);
    write_record(bytes.data() + at, head, payload, tail, 1);
    return tail.lsn;
  }
  Lsn last() const override { return tail.lsn; }
  void push() override {}
  bool sync(Lsn, const Waiter&) override { return true; }
  bool strict() const override { return false; }
  bool receipt(Lsn, const Waiter&) override { return true; }
  bool peer_space(uint32_t, uint64_t&, uint64_t&, uint32_t&, uint64_t&, uint64_t&) override {
    return false;
  }
  void local_failed(int, const char*) override {}

  std::vector<uint8_t> bytes;
  JournalPoint start;
  Tail tail;
  size_t reserved = 0;
  size_t room = SIZE_MAX;
  Waiter waiter;
};

/** Two servers with the same history. */
struct Pair {
  explicit Pair(uint64_t seed) : history(seed, {}), first(history), second(history) {
    for (int n = 0; n < 60; n++) history.step();
    REQUIRE(apply(here, history, 0, history.size(), false) == "");
    REQUIRE(apply(there, history, 0, history.size(), false) == "");
  }
  int verify(Collector& log, uint64_t run = 1) {
    VerifyProgress progress;
    VerifyOptions options;
    options.run = run;
    return run_verify(here.tree, here.ids, locks, log, options, progress, 1000);
  }
  /** Returns the results from the secondary. The last one is the end. */
  std::vector<CheckResult> answer(const Collector& log) {
    Sink sink;
    Applier applier(there.tree, there.ids, {}, sink);
    REQUIRE(applier.start(log.start, ApplyMode::normal) == 0);
    Batch batch;
    batch.records = log.bytes;
    batch.end.tail = log.tail;
    applier.submit(batch);
    CHECK(applier.drain());
    applier.stop();
    return sink.results;
  }
  std::vector<CheckResult> compared() {
    Collector log(history.tail);
    CHECK(verify(log) == 0);
    CHECK(log.reserved == 0);
    return answer(log);
  }
  FileId any(bool (*want)(const Node&)) const {
    for (const auto& [id, node] : history.nodes) {
      if (id > max_root && want(node)) return id;
    }
    return 0;
  }

  History history;
  Copy first, second;
  Life here{first}, there{second};
  std::unique_ptr<Locks> owned = std::make_unique<Locks>();
  Locks& locks = *owned;
};

constexpr auto end_kind = static_cast<uint32_t>(Check::end);

}  // namespace

TEST_CASE("verify: equal copies are equal, and the end says so" * needs(Privilege::files)) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    Pair pair(seed);
    const std::vector<CheckResult> results = pair.compared();
    REQUIRE_MESSAGE(results.size() == 1, "seed " << seed);
    CHECK(results[0].kind == end_kind);
    CHECK(results[0].differences == 0);
  }
}

TEST_CASE("verify: each kind of difference is found, where it is" * needs(Privilege::files)) {
  uint64_t seed = 1;
  const auto is_file = [](const Node& n) { return n.type() == S_IFREG && n.content.size() > 10; };
  while (Pair(seed).any(is_file) == 0) seed++;
  Pair pair(seed);
  const FileId file = pair.any(is_file);
  const FileRef open = pair.there.tree.open(file).value;
  REQUIRE(open != nullptr);
  const int fd = open->fd.get();
  Check expected = Check::data;
  FileId where = file;
  SUBCASE("a byte") {
    struct stat now;
    REQUIRE(fstat(fd, &now) == 0);
    char byte = 0;
    REQUIRE(pread(fd, &byte, 1, 5) == 1);
    byte ^= 1;
    REQUIRE(pwrite(fd, &byte, 1, 5) == 1);
    const timespec times[2] = {now.st_atim, now.st_mtim};
    REQUIRE(futimens(fd, times) == 0);
  }
  SUBCASE("the mode") {
    struct stat now;
    REQUIRE(fstat(fd, &now) == 0);
    REQUIRE(fchmod(fd, (now.st_mode & 07777) ^ 1) == 0);
    expected = Check::attributes;
  }
  SUBCASE("an xattr") {
    REQUIRE(fsetxattr(fd, "trusted.more", "x", 1, 0) == 0);
    expected = Check::attributes;
  }
  SUBCASE("a name") {
    const Node& node = pair.history.nodes.at(1);
    REQUIRE_FALSE(node.names.empty());
    REQUIRE(renameat(pair.there.tree.root_fd(0), node.names.begin()->first.c_str(),
                     pair.there.tree.root_fd(0), "other name") == 0);
    expected = Check::entries;
    where = 1;
  }
  const std::vector<CheckResult> results = pair.compared();
  REQUIRE(results.size() >= 2);
  CHECK(results.back().kind == end_kind);
  CHECK(results.back().differences == results.size() - 1);
  CHECK(results[0].kind == static_cast<uint32_t>(expected));
  CHECK(results[0].file == where);
  CHECK(results[0].error == 0);
}

TEST_CASE("verify: what a comparison without an end found does not count for the next" *
          needs(Privilege::files)) {
  Pair pair(3);
  const FileId id = pair.any([](const Node& n) { return n.type() == S_IFREG; });
  REQUIRE(id != 0);
  Collector log(pair.history.tail);
  const auto set_mode = [&](Life& life, mode_t mode) {
    REQUIRE(fchmod(life.tree.open(id).value->fd.get(), mode) == 0);
  };
  set_mode(pair.here, 0600);
  set_mode(pair.there, 0640);
  CHECK(pair.verify(log, 1) == 0);
  log.bytes.resize(log.bytes.size() - record_size(sizeof(CheckBody)));  // without the end record
  log.tail.lsn--;
  CHECK(pair.verify(log, 2) == 0);
  const std::vector<CheckResult> results = pair.answer(log);
  REQUIRE(results.size() == 3);
  CHECK(results[0].run == 1);
  CHECK(results[1].run == 2);
  CHECK(results[2].kind == end_kind);
  CHECK(results[2].differences == 1);
}

TEST_CASE("verify: large files are compared in pieces, sizes too" * needs(Privilege::files)) {
  Pair pair(3);
  const FileId id = pair.any([](const Node& n) { return n.type() == S_IFREG; });
  REQUIRE(id != 0);
  const std::string data(3 * leaves_per_check * leaf_size + 1234, 'x');
  for (Life* life : {&pair.here, &pair.there}) {
    const FileRef open = life->tree.open(id).value;
    REQUIRE(pwrite(open->fd.get(), data.data(), data.size(), 0) == ssize_t(data.size()));
    const timespec times[2] = {{7, 0}, {7, 0}};
    REQUIRE(futimens(open->fd.get(), times) == 0);
  }
  CHECK(pair.compared().size() == 1);
  const int fd = pair.there.tree.open(id).value->fd.get();
  const uint64_t at = 2 * leaves_per_check * leaf_size + 5 * leaf_size + 77;
  REQUIRE(pwrite(fd, "y", 1, off_t(at)) == 1);
  bool found = false;
  for (const CheckResult& result : pair.compared()) {
    if (result.kind != static_cast<uint32_t>(Check::data)) continue;
    found = true;
    CHECK(result.file == id);
    CHECK(result.offset == at - 77);
  }
  CHECK(found);
}

TEST_CASE("verify: a log without room is waited for, and then given up" * needs(Privilege::files)) {
  Pair pair(5);
  Collector log(pair.history.tail);
  log.room = 3;
  VerifyProgress progress;
  CHECK(run_verify(pair.here.tree, pair.here.ids, pair.locks, log, {}, progress, 1) == ENOSPC);
  CHECK(log.reserved == 0);
  if (log.waiter.done != nullptr) log.waiter.done(log.waiter.context, 0, 0);
  progress.stop = true;
  log.room = SIZE_MAX;
  CHECK(run_verify(pair.here.tree, pair.here.ids, pair.locks, log, {}, progress, 1) == ECANCELED);
}

TEST_CASE("verify: an abandoned comparison has no end, and the changes after it are applied" *
          needs(Privilege::files)) {
  Pair pair(3);
  const FileId id = pair.any([](const Node& n) { return n.type() == S_IFREG; });
  REQUIRE(id != 0);
  const FileRef file = pair.there.tree.open(id).value;
  REQUIRE(fchmod(pair.here.tree.open(id).value->fd.get(), 0600) == 0);
  REQUIRE(fchmod(file->fd.get(), 0640) == 0);
  Collector log(pair.history.tail);
  REQUIRE(pair.verify(log) == 0);
  WriteBody body{};
  char text[] = "after";
  const iovec parts[] = {{&body, sizeof body}, {text, 5}};
  log.append(Kind::write, 0, id, parts);

  ApplyMode mode = ApplyMode::normal;
  SUBCASE("in sync") {}
  SUBCASE("a resync still compares") {
    mode = ApplyMode::resync;
  }
  Sink sink;
  Applier applier(pair.there.tree, pair.there.ids, {}, sink);
  REQUIRE(applier.start(log.start, mode) == 0);
  applier.stop_comparing();
  Batch batch;
  batch.records = log.bytes;
  batch.end.tail = log.tail;
  applier.submit(batch);
  CHECK(applier.drain());
  applier.stop();
  CHECK(sink.results.size() == (mode == ApplyMode::resync ? 2 : 0));
  std::string found(5, ' ');
  CHECK(pread(file->fd.get(), found.data(), 5, 0) == 5);
  CHECK(found == "after");
}

TEST_CASE("verify: hashing a directory can be stopped" * needs(Privilege::files)) {
  Pair pair(3);
  const std::atomic<bool> stop{true};
  Hash hash;
  uint64_t entries = 0;
  const FileRef root = pair.here.tree.open(1).value;
  CHECK(hash_entries(pair.here.tree, pair.here.ids, *root, hash, entries, &stop) == ECANCELED);
}

TEST_CASE("verify: a hole is not read, and is equal to written zeros but not to data" *
          needs(Privilege::files)) {
  Pair pair(3);
  const FileId id = pair.any([](const Node& n) { return n.type() == S_IFREG; });
  REQUIRE(id != 0);
  const FileRef here = pair.here.tree.open(id).value, there = pair.there.tree.open(id).value;
  const std::string zeros(2 * leaves_per_check * leaf_size, 0);
  const auto size = static_cast<ssize_t>(zeros.size());
  const auto set_times = [&] {
    const timespec times[2] = {{7, 0}, {7, 0}};
    for (const FileRef& file : {here, there}) REQUIRE(futimens(file->fd.get(), times) == 0);
  };
  REQUIRE(ftruncate(here->fd.get(), 0) == 0);
  REQUIRE(ftruncate(here->fd.get(), size) == 0);
  REQUIRE(ftruncate(there->fd.get(), 0) == 0);
  REQUIRE(pwrite(there->fd.get(), zeros.data(), zeros.size(), 0) == size);
  set_times();
  std::vector<Hash> hashes;
  uint64_t found = 0, read = 0;
  CHECK(hash_leaves(here->fd.get(), 0, leaves_per_check, hashes, found, &read) == 0);
  CHECK(read == 0);
  CHECK(pair.compared().size() == 1);
  REQUIRE(pwrite(there->fd.get(), "x", 1, size - 1) == 1);
  set_times();
  CHECK(pair.compared().size() == 2);
}

TEST_CASE("verify: reading is limited only while the application makes requests" *
          needs(Privilege::files)) {
  Pair pair(3);
  const FileId id = pair.any([](const Node& n) { return n.type() == S_IFREG; });
  REQUIRE(id != 0);
  const std::string data(leaf_size, 'x');
  REQUIRE(pwrite(pair.here.tree.open(id).value->fd.get(), data.data(), data.size(), 0) > 0);
  Collector log(pair.history.tail);
  VerifyProgress progress;
  VerifyOptions options;
  options.bytes_per_second = 1;  // at this rate, the comparison would take most of a day
  uint64_t requests = 0;
  int expected = 0;
  SUBCASE("idle") {
    options.requests = [] { return uint64_t{7}; };
  }
  SUBCASE("active, until the connection ends") {
    options.requests = [&] { return ++requests; };
    options.connected = [&] { return requests < 100; };
    expected = ECONNRESET;
  }
  CHECK(run_verify(pair.here.tree, pair.here.ids, pair.locks, log, options, progress) == expected);
  CHECK(log.reserved == 0);
}

TEST_CASE("verify: hostile check bodies are refused") {
  const CheckBody good{static_cast<uint32_t>(Check::data), 1, 1, 0, 10};
  std::vector<uint8_t> bytes(sizeof(CheckBody) + sizeof(Hash));
  CheckBody body;
  std::span<const uint8_t> hashes;
  const auto parse = [&](CheckBody with, size_t size) {
    std::memcpy(bytes.data(), &with, sizeof with);
    return parse_check(std::span<const uint8_t>(bytes).subspan(0, size), body, hashes);
  };
  CHECK(parse(good, bytes.size()));
  CHECK(hashes.size() == sizeof(Hash));
  CHECK_FALSE(parse(good, bytes.size() - 1));
  CHECK_FALSE(parse(good, 10));
  CheckBody bad = good;
  bad.count = 0x10000001;
  CHECK_FALSE(parse(bad, bytes.size()));
  bad = good;
  bad.offset = 1;
  CHECK_FALSE(parse(bad, bytes.size()));
  bad = good;
  bad.kind = 9;
  CHECK_FALSE(parse(bad, bytes.size()));
  bad.kind = end_kind;
  CHECK_FALSE(parse(bad, bytes.size()));
}
