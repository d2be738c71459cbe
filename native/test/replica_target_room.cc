// A target that ran out of disk space and gave up its undo log. The resync continues anyway.

#include <algorithm>

#include "replica/files/scan.h"
#include "test/privileges.h"
#include "test/replica_rejoin.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr uint64_t run = 9;

/** Gives both sides some changes. The source then continues alone and begins a resync. */
void begin(Returned& target, Source& source) {
  REQUIRE(target.start() == 0);
  REQUIRE(source.call(target));
  source.change(50);
  source.flush();
  const Lsn last = source.stream.tail.lsn;
  REQUIRE(source.await([&] { return source.ack.durable >= last; }));
  source.hang_up();
  REQUIRE(target.receiver->stop().ok());
  REQUIRE(target.start() == 0);
  source.change(60);
  source.epochs.push_back({2, source.base.lsn, 1, 1});
  source.stream.epoch = 2;
  REQUIRE(source.call(target));
  source.begin_resync(run);
  REQUIRE(source.await([&] { return source.ready == run; }));
}

/**
 * States the files [first, end), with the newest first, so that folders get their content before
 * their name. Waits until this is applied.
 */
void state_some(Returned& target, Source& source, size_t first, size_t end) {
  std::vector<FileId> ids;
  for (const auto& [id, node] : source.history.nodes) ids.push_back(id);
  std::sort(ids.rbegin(), ids.rend());
  for (size_t i = first; i < std::min(end, ids.size()); i++) source.state(ids[i]);
  source.flush();
  const Lsn last = source.stream.tail.lsn;
  REQUIRE(source.await([&] { return source.ack.applied >= last; }));
  while (target.receiver->status().applied < last) std::this_thread::yield();
}

/** Does what the applier does when there is no space for a change. */
void give_up_way_back(Returned& target) {
  Changes changes(target.life->tree, target.life->ids, nullptr);
  REQUIRE(changes.begin(ApplyMode::resync) == 0);
  bool any = false;
  REQUIRE(target.files->make_room(changes, any) == 0);
  REQUIRE(static_cast<DiskState>(target.on_disk().base_state) == DiskState::failed);
}

/** Makes a complete resync of a copy that has just been started. */
void resync(Returned& target, Source& source) {
  REQUIRE(source.call(target));
  source.begin_resync(run + 1);
  REQUIRE(source.await([&] { return source.ready == run + 1; }));
  source.state_everything();
  REQUIRE(source.settle());
  source.synced(run + 1);
  source.flush();
  REQUIRE(source.await([&] { return source.whole == run + 1; }));
  source.hang_up();
  REQUIRE(target.receiver->stop().ok());
}

/**
 * Checks that both sides have the same content, even after a new process has replayed the journal.
 */
void check_equal(Returned& target, Source& source) {
  CHECK(target.differences(source.history) == "");
  REQUIRE(target.start() == 0);
  REQUIRE(target.receiver->stop().ok());
  CHECK(target.differences(source.history) == "");
}

void remove_quarantine(const Returned& target) {
  const int root = target.life->tree.root_fd(0);
  struct stat before;
  REQUIRE(fstat(root, &before) == 0);
  remove_tree(root, quarantine_name);
  const timespec times[2] = {{0, UTIME_OMIT}, before.st_mtim};
  REQUIRE(futimens(root, times) == 0);
}

}  // namespace

TEST_CASE("target: a resync that gave up its way back can be left anywhere, and begun again" *
          needs(Privilege::files)) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    CAPTURE(seed);
    Source source(seed, {});
    Returned target(source.history);
    begin(target, source);
    state_some(target, source, 0, seed * 2);
    give_up_way_back(target);
    if (seed % 2 == 0) {
      // The next process continues the resync, with an undo log that begins at this point.
      target.kill();
      REQUIRE(target.start() == 0);
      REQUIRE(source.call(target, source.ack.applied));
      source.resume();
      state_some(target, source, seed * 2, seed * 3);
    }
    source.hang_up();
    target.kill();
    // An error ends the resync. After that, the process ends twice.
    target.change_super([](SuperState& state) { state.resync = 0; });
    for (int again = 0; again < 2; again++) {
      REQUIRE(target.start() == 0);
      CHECK(target.on_disk().state == DiskState::failed);
      target.kill();
    }
    REQUIRE(target.start() == 0);
    resync(target, source);
    // No remains of the first resync are mistaken for other files.
    check_equal(target, source);
  }
}

TEST_CASE("target: a resync without a way back continues if its undo log cannot be removed" *
          needs(Privilege::files)) {
  Source source(5, {});
  Returned target(source.history);
  begin(target, source);
  state_some(target, source, 0, 7);
  // A directory in the place of the log cannot be unlinked.
  const std::string log = target.state_file("undo");
  const std::string aside = log + ".aside";
  REQUIRE(rename(log.c_str(), aside.c_str()) == 0);
  REQUIRE(mkdir(log.c_str(), 0700) == 0);
  give_up_way_back(target);
  REQUIRE(rmdir(log.c_str()) == 0);
  REQUIRE(rename(aside.c_str(), log.c_str()) == 0);
  source.state_everything();
  REQUIRE(source.settle());
  source.synced(run);
  source.flush();
  REQUIRE(source.await([&] { return source.whole == run; }));
  source.hang_up();
  REQUIRE(target.receiver->stop().ok());
  check_equal(target, source);
}

TEST_CASE("target: stopped while it gives up its way back, a copy counts as failed" *
          needs(Privilege::files)) {
  for (uint64_t seed = 1; seed <= 10; seed++) {
    CAPTURE(seed);
    Source source(seed, {});
    Returned target(source.history);
    begin(target, source);
    state_some(target, source, 0, seed * 2);
    source.hang_up();
    target.applying->stop();
    // The files that only the undo log needs are gone, but the log is still there.
    REQUIRE(target.receiver->no_way_back() == 0);
    Changes changes(target.life->tree, target.life->ids, nullptr);
    REQUIRE(changes.begin(ApplyMode::resync) == 0);
    bool any = false;
    REQUIRE(changes.drop_orphans(0, any) == 0);
    target.kill();
    target.change_super([](SuperState& state) { state.resync = 0; });
    REQUIRE(target.start() == 0);
    CHECK(target.on_disk().state == DiskState::failed);
    resync(target, source);
    check_equal(target, source);
  }
}

TEST_CASE("target: without its undo log a copy counts as failed, and is made equal" *
          needs(Privilege::files)) {
  Source source(3, {});
  Returned target(source.history);
  begin(target, source);
  state_some(target, source, 0, 7);
  source.hang_up();
  target.kill();
  target.change_super([](SuperState& state) { state.resync = 0; });
  REQUIRE(unlink(target.state_file("undo").c_str()) == 0);
  REQUIRE(target.start() == 0);
  CHECK(target.on_disk().state == DiskState::failed);
  resync(target, source);
  check_equal(target, source);
}

TEST_CASE("target: what a failed replay has left in the orphanage does not keep a copy shut" *
          needs(Privilege::files)) {
  Source source(4, {});
  Returned target(source.history);
  begin(target, source);
  source.hang_up();
  REQUIRE(target.receiver->stop().ok());
  // Put two files into the orphanage: one that belongs to the mirror, and one that no record knows.
  const int root = target.life->tree.root_fd(0);
  Orphanage orphanage(target.life->tree, target.life->ids, 0);
  const auto& names = source.history.nodes.at(1).names;
  const auto known = std::ranges::find_if(names, [&](const auto& each) {
    struct stat now;
    return fstatat(root, each.first.c_str(), &now, AT_SYMLINK_NOFOLLOW) == 0;
  });
  REQUIRE(known != names.end());
  REQUIRE(orphanage.take(root, known->first.c_str(), known->second) == 0);
  const Fd foreign(openat(root, "foreign", O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
  REQUIRE(write(foreign.get(), "mine", 4) == 4);
  REQUIRE(orphanage.take(root, "foreign", 0) == 0);
  target.kill();
  target.change_super([](SuperState& state) {
    state.state = DiskState::failed;
    state.resync = 0;
  });
  REQUIRE(target.start() == 0);
  resync(target, source);
  struct stat now;
  REQUIRE(fstat(foreign.get(), &now) == 0);
  CHECK(now.st_nlink == 1);
  CHECK(target.events.await("quarantined files=1"));
  remove_quarantine(target);
  check_equal(target, source);
}

TEST_CASE("target: made primary without a way back, it keeps what has no place" *
          needs(Privilege::files)) {
  uint64_t quarantined = 0;
  for (uint64_t seed = 1; seed <= 6; seed++) {
    CAPTURE(seed);
    Source source(seed, {});
    Returned target(source.history);
    begin(target, source);
    state_some(target, source, 0, 4 + seed);
    give_up_way_back(target);
    source.hang_up();
    target.open_files();
    const std::string& folder = target.options.folder;
    const uint64_t bytes = target.options.journal_bytes;
    Life& life = *target.life;
    REQUIRE(take_back(life.tree, life.ids, *target.super, folder, bytes, target.events).ok());
    REQUIRE(apply_journal(life.tree, life.ids, *target.super, folder, bytes, target.events).ok());
    const int root = life.tree.root_fd(0);
    set_orphans_aside(life.tree, life.ids, *target.super, target.events);
    CHECK(faccessat(root, orphanage_name, F_OK, 0) != 0);
    quarantined += faccessat(root, quarantine_name, F_OK, 0) == 0 ? 1 : 0;
  }
  CHECK(quarantined > 0);
}
