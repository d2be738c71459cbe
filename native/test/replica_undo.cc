#include <doctest/doctest.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <optional>

#include "test/privileges.h"
#include "test/replica_seeds.h"
#include "test/replica_small_disk.h"
#include "test/replica_target.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

void add_one(int folder, const std::string& name, std::mt19937_64& random) {
  const uint64_t type = random() % 6;
  if (type == 0) {
    REQUIRE(symlinkat("elsewhere", folder, name.c_str()) == 0);
  } else if (type == 1) {
    REQUIRE(mkdirat(folder, name.c_str(), 0750) == 0);
    REQUIRE(symlinkat("inside", folder, (name + "/b").c_str()) == 0);
  } else {
    const Fd file(openat(folder, name.c_str(), O_RDWR | O_CREAT | O_EXCL, 0640));
    const std::string content(random() % 9000, static_cast<char>('0' + random() % 10));
    REQUIRE(pwrite(file.get(), content.data(), content.size(), 0) >= 0);
    REQUIRE(fsetxattr(file.get(), "trusted.foreign", "yes", 3, 0) == 0);
    if (type == 2) linkat(folder, name.c_str(), folder, "hard", 0);
  }
}

/** Adds files that no record knows, wherever there is a free name. */
void add_foreign(Life& life, const History& history, std::mt19937_64& random) {
  for (const auto& [id, node] : history.nodes) {
    if (!node.is_folder()) continue;
    const Result<FileRef> folder = life.tree.open(id);
    REQUIRE(folder.ok());
    for (const char* name : {"a", "b", "c", "d", "e"}) {
      if (node.names.contains(name) || random() % 2 == 0) continue;
      add_one(folder.value->fd.get(), name, random);
    }
  }
}

/** Gives each file a hard link in the folder `outside`, and these flags. */
void link_outside(const Copy& copy, Life& life, const History& history, uint8_t flags) {
  const Fd outside = copy.scratch.folder("outside");
  for (const auto& [id, node] : history.nodes) {
    const Result<FileRef> file = life.tree.open(id);
    if (node.is_folder() || !file.ok()) continue;
    const std::string name = std::to_string(id);
    REQUIRE(linkat(file.value->fd.get(), "", outside.get(), name.c_str(), AT_EMPTY_PATH) == 0);
    life.ids.set_flags(id, flags, 0);
  }
}

/**
 * Applies the records [first, end) as a target does, perhaps with an incomplete last batch. Returns
 * "" on success.
 */
std::string resync(Target& target, const ResyncStream& stream, size_t first, size_t end,
                   std::mt19937_64& random) {
  if (target.changes.begin(ApplyMode::resync) != 0) return "begin";
  while (first < end) {
    const size_t until = std::min(end, first + 1 + random() % 12);
    const std::vector<Record> batch = stream.records(first, until);
    if (const int error = target.undo.before(batch); error != 0) return "before";
    const size_t made = until == end ? random() % (batch.size() + 1) : batch.size();
    for (size_t i = 0; i < made; i++) {
      const int error = target.changes.apply(batch[i]);
      if (error == 0) continue;
      return "record " + std::to_string(first + i + 1) + " of kind " +
             std::to_string(static_cast<int>(batch[i].kind)) + ": " + target.changes.call() + ": " +
             std::strerror(error);
    }
    if (random() % 2 == 0) target.changes.flush_times();
    first = until;
  }
  return "";
}

/** Undoes a resync, but usually does not finish. */
using CutShort = std::function<void(const Copy& copy, const char* table, std::mt19937_64& random)>;

/**
 * Starts a process that undoes the resync, and kills it at some moment unless it finishes first.
 */
void take_back_and_be_killed(const Copy& copy, const char* table, unsigned after_us) {
  int began[2];
  REQUIRE(pipe(began) == 0);
  const pid_t child = fork();
  if (child == 0) {
    Target target(copy, table);
    if (write(began[1], "", 1) != 1) _exit(1);
    _exit(target.undo.take_back(target.changes) == 0 ? 0 : 2);
  }
  char byte;
  REQUIRE(read(began[0], &byte, 1) == 1);
  usleep(after_us);
  kill(child, SIGKILL);
  int status = 0;
  REQUIRE(waitpid(child, &status, 0) == child);
  close(began[0]);
  close(began[1]);
  CHECK((WIFSIGNALED(status) || WEXITSTATUS(status) == 0));
}

/**
 * Resyncs a tree up to some point, with processes that are stopped in between, and then undoes the
 * resync. With `linked`, the files have outside links and these flags.
 */
std::string there_and_back(uint64_t seed, const CutShort& cut_short,
                           std::optional<uint8_t> linked = {}) {
  std::mt19937_64 random(seed);
  const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
  History::Options options;
  options.volumes = below(4) == 0 ? 2 : 1;
  options.folders = 2 + static_cast<int>(below(6));
  options.names_only = below(3) == 0;
  if (seed % 4 == 0) options.only_folders();
  History history(seed, options);
  const Copy copy(history);
  const size_t before = below(60), after = 1 + below(below(10) == 0 ? 200 : 50);
  for (size_t n = 0; n < before; n++) history.step();
  std::optional<Picture> first;
  {
    Life life(copy);
    const std::string error = apply(life, history, 0, before, false);
    if (!error.empty()) return "before the resync: " + error;
    if (below(2) == 0) add_foreign(life, history, random);
    first.emplace(life);
    if (linked) link_outside(copy, life, history, *linked);
    copy.keep_ids("ids.old");
  }
  ResyncStream stream;
  // The target lacks the changes that are left out of the stream. Some statements then refer to
  // files that it does not have, and foreign files are adopted for them.
  const size_t statements = below(3), left_out = below(2) == 0 ? below(5) : 0;
  for (size_t n = 0; n < after; n++) {
    for (size_t s = below(statements * 2 + 1); s > 0; s--) stream.statement(history);
    history.step();
    if (below(5) < left_out) {
      stream.about(history, history.records(before + n, before + n + 1));
    } else {
      stream.change(history, before + n, before + n + 1);
    }
  }
  std::string table = "ids";
  size_t from = 0;
  for (size_t lives = 1 + below(3); lives > 0; lives--) {
    Target target(copy, table.c_str(), below(2) == 0 ? 0 : 2000);
    const size_t until = from + below(stream.size() - from + 1);
    const std::string error = resync(target, stream, from, until, random);
    if (!error.empty()) return "in the resync: " + error;
    // If the process is killed, the table of ids keeps its content. If the machine is stopped, the
    // table may be as it was at the beginning.
    const bool stopped = table == "ids" && below(3) == 0;
    if (stopped) table = "ids.old";
    from = stopped ? 0 : below(until + 1);
  }
  cut_short(copy, table.c_str(), random);
  for (int again = 0; again < 2; again++) {
    Target target(copy, table.c_str());
    const int error = target.undo.take_back(target.changes);
    if (error != 0) return std::string("taking back: ") + std::strerror(error);
    const std::string difference = first->difference(Picture(target.life));
    if (!difference.empty()) return difference;
    if (again == 1 && target.undo.discard() != 0) return "discard";
  }
  return access(copy.file("undo").c_str(), F_OK) == 0 ? "the log is still there" : "";
}

}  // namespace

TEST_CASE("undo: the way back from anywhere in a resync ends where it began" *
          needs(Privilege::files)) {
  const auto killed = [](const Copy& copy, const char* table, std::mt19937_64& random) {
    for (size_t kills = random() % 3; kills > 0; kills--) {
      take_back_and_be_killed(copy, table, static_cast<unsigned>(random() % 4000));
    }
  };
  for_seeds(600, [&](uint64_t seed) { return there_and_back(seed, killed); });
}

TEST_CASE("undo: no file is lost if its outside link is removed during the resync" *
          needs(Privilege::files)) {
  const auto remove = [](const Copy& copy, const char*, std::mt19937_64&) {
    std::filesystem::remove_all(copy.file("outside"));
  };
  for_seeds(200, [&](uint64_t seed) { return there_and_back(seed, remove, id_linked_outside); });
  // The planted bug: the files lack their flag.
  bool is_found = false;
  for (uint64_t seed = 1; seed <= 50 && !is_found; seed++)
    is_found = !there_and_back(seed, remove, 0).empty();
  CHECK(is_found);
}

TEST_CASE("undo: a way back that finds the disk full, again and again, is gone to its end" *
          needs(Privilege::mounts)) {
  SmallDisk disk;
  uint64_t full = 0;
  const auto without_room = [&](const Copy& copy, const char* table, std::mt19937_64&) {
    // Each round has room for one more page and one more inode, so that a different call fails.
    for (uint64_t room = 0; room < 40; room++) {
      disk.leave(room);
      Target target(copy, table);
      const int error = target.undo.take_back(target.changes);
      CHECK((error == 0 || error == ENOSPC));
      if (error == 0) break;
      full++;
    }
    disk.leave_all();
  };
  for_seeds(60, [&](uint64_t seed) { return there_and_back(seed, without_room); });
  CHECK(full > 0);
}
