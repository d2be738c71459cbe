#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/xattr.h>

#include <algorithm>
#include <cstdio>

#include "common/clock.h"
#include "replica/files/foreign_changes.h"
#include "replica/files/scan.h"
#include "replica/state/marks_file.h"
#include "replica/worker/attendance.h"
#include "test/privileges.h"
#include "test/replica_scratch.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

constexpr int64_t noon = 1'700'000'000 * ns_per_s + 123;

/** Returns a note written at noon, an hour after the machine was started. */
AttendanceNote left_at_noon() {
  AttendanceNote note;
  std::snprintf(note.boot, sizeof note.boot, "first");
  note.wall_ns = noon;
  note.boot_ns = 3600 * ns_per_s;
  note.touched_ns[0] = noon + 5;
  return note;
}

Moment later(int64_t seconds) {
  return {"first", noon + seconds * ns_per_s, (3600 + seconds) * ns_per_s};
}

/** A directory that an engine knows. Its files are older than `since`. */
struct Known {
  Scratch scratch{"/tmp"};
  Ids ids;
  Tree tree{ids, 16};
  int root = -1;
  int64_t since = 0;

  Known() {
    REQUIRE(ids.open(scratch.at("ids")).ok());
    REQUIRE(tree.add_volume(scratch.folder("dir")).ok());
    root = tree.root_fd(0);
    REQUIRE(mkdirat(root, "folder", 0755) == 0);
    for (const char* name : {"data", "moved", "folder/data", "folder/other"}) write(name, "before");
    REQUIRE(linkat(root, "data", root, "second name", 0) == 0);
    const Skip skip;
    REQUIRE(scan_ids(tree, ids, 1, skip).ok());
    pass();
    since = clock_ns(CLOCK_REALTIME_COARSE);
  }
  /** Waits until new changes get a different timestamp. */
  static void pass() {
    const timespec pause = to_timespec(20 * ns_per_ms);
    nanosleep(&pause, nullptr);
  }
  void write(const std::string& name, const std::string& text) const {
    const Fd fd(openat(root, name.c_str(), O_CREAT | O_TRUNC | O_WRONLY, 0644));
    REQUIRE(::write(fd.get(), text.data(), text.size()) == static_cast<ssize_t>(text.size()));
  }
  FileId id(const char* name) const {
    Handle handle;
    struct stat now;
    return Tree::identify(root, name, handle, now) == 0 ? ids.find(0, handle) : 0;
  }
  ForeignChanges find() {
    ForeignChanges found = find_foreign_changes(tree, ids, [this](size_t) { return since; });
    forget_moved_files(tree, ids, found);
    return found;
  }
};

bool has(const ForeignChanges& found, FileId file, MarkWhat what) {
  return std::ranges::any_of(found.marked.marks, [&](const Mark& mark) {
    return mark.file == file && mark.what == static_cast<uint32_t>(what);
  });
}

}  // namespace

TEST_CASE("attendance: what the clocks did since is taken into account") {
  const AttendanceNote note = left_at_noon();
  CHECK(changed_since(note, later(60), 0) == noon + 5);

  // The clock was set back by ten minutes, so new changes have times before the stop.
  Moment back = later(60);
  back.wall_ns -= 600 * ns_per_s;
  CHECK(changed_since(note, back, 0) == noon + 5 - 600 * ns_per_s);
  Moment ahead = later(60);
  ahead.wall_ns += 600 * ns_per_s;
  CHECK(changed_since(note, ahead, 0) == noon + 5);

  // After a reboot: first an hour later, then with a clock that has lost a day.
  CHECK(changed_since(note, {"second", noon + 3600 * ns_per_s, ns_per_s}, 0) == noon + 5);
  const int64_t lost = noon - 86'400 * ns_per_s;
  CHECK(changed_since(note, {"second", lost, 60 * ns_per_s}, 0) == lost - 60 * ns_per_s);

  // A file system that only stores whole seconds.
  AttendanceNote coarse = note;
  coarse.touched_ns[0] = noon - 123;
  CHECK(changed_since(coarse, later(60), 0) == noon - 123);
}

TEST_CASE("attendance: after a crash the engine's own last changes are not taken for others'") {
  AttendanceNote note = left_at_noon();
  note.open = 1;
  CHECK(changed_since(note, later(60), 0) > noon + ns_per_s);
  CHECK(changed_since(note, later(60), 0) < noon + 5 * ns_per_s);
  // Data that was not durable was lost with the power, so the last note may be an older one.
  const int64_t began = noon + 60 * ns_per_s;
  const int64_t since = changed_since(note, {"second", began + ns_per_s, ns_per_s}, 0);
  CHECK(since > noon + 5 * ns_per_s);
  CHECK(since < began);
  // The machine is back at once.
  const int64_t soon = noon + 3 * ns_per_s;
  CHECK(changed_since(note, {"second", soon + ns_per_s, ns_per_s}, 0) == soon);
}

TEST_CASE("attendance: it is noted while a role is open, and when it ends") {
  const Scratch scratch("/tmp");
  const Fd root = scratch.folder("dir");
  const Fd mark(openat(root.get(), copy_mark_name, O_CREAT | O_WRONLY, 0400));
  REQUIRE(mark.valid());
  CHECK(read_attendance(scratch.path).error == ENOENT);
  CHECK_FALSE(is_older(scratch.path, 0, root.get()));
  {
    Attendance attendance;
    REQUIRE(attendance.begin(scratch.path, false) == 0);
    CHECK(read_attendance(scratch.path).value.open == 1);
    const int roots[] = {root.get()};
    attendance.leave(roots);
    CHECK(read_attendance(scratch.path).value.open == 1);
    REQUIRE(attendance.end() == 0);
  }
  AttendanceNote note = read_attendance(scratch.path).value;
  CHECK(note.open == 0);
  CHECK(note.touched_ns[0] != 0);
  CHECK_FALSE(is_older(scratch.path, 0, root.get()));
  // Simulate a disk that was restored: the recorded time is later than that of the existing file.
  Known::pass();
  REQUIRE(futimens(mark.get(), nullptr) == 0);
  CHECK_FALSE(is_older(scratch.path, 0, root.get()));
  const Fd other = scratch.folder("image");
  const Fd older(openat(other.get(), copy_mark_name, O_CREAT | O_WRONLY, 0400));
  Attendance attendance;
  REQUIRE(attendance.begin(scratch.path, false) == 0);
  const int roots[] = {root.get()};
  attendance.leave(roots);
  REQUIRE(attendance.end() == 0);
  CHECK(is_older(scratch.path, 0, other.get()));

  const Fd file(open(scratch.at("attended").c_str(), O_WRONLY));
  REQUIRE(pwrite(file.get(), "x", 1, 20) == 1);
  CHECK(read_attendance(scratch.path).error == EBADMSG);
  CHECK(forget_attendance(scratch.path) == 0);
  CHECK(read_attendance(scratch.path).error == ENOENT);
}

TEST_CASE("foreign changes: whatever was done to a file or a folder, and nothing else" *
          needs(Privilege::files)) {
  Known known;
  const int root = known.root;
  CHECK_FALSE(known.find().any());

  SUBCASE("content, with the times that the file had (cp -p, rsync -t)") {
    struct stat before;
    REQUIRE(fstatat(root, "data", &before, 0) == 0);
    known.write("data", "BEFORE");
    const timespec times[2] = {before.st_atim, before.st_mtim};
    REQUIRE(utimensat(root, "data", times, 0) == 0);
    const ForeignChanges found = known.find();
    CHECK(found.files == 1);
    CHECK(found.folders == 0);
    CHECK(has(found, known.id("data"), MarkWhat::data));
    CHECK(has(found, known.id("data"), MarkWhat::inode));
  }
  SUBCASE("only an attribute") {
    REQUIRE(fchmodat(root, "folder/data", 0600, 0) == 0);
    CHECK(known.find().files == 1);
  }
  SUBCASE("a new file, and one that is gone") {
    const FileId gone = known.id("folder/data");
    known.write("new", "x");
    REQUIRE(unlinkat(root, "folder/data", 0) == 0);
    const ForeignChanges found = known.find();
    CHECK(found.folders == 2);
    CHECK(has(found, 1, MarkWhat::names));
    CHECK(has(found, known.id("folder"), MarkWhat::names));
    CHECK(known.id("new") == 0);
    IdEntry entry;
    CHECK_FALSE(known.ids.get(gone, entry));
  }
  SUBCASE("a hard link") {
    REQUIRE(linkat(root, "moved", root, "folder/link", 0) == 0);
    const ForeignChanges found = known.find();
    CHECK(found.files == 1);
    CHECK(has(found, known.id("folder"), MarkWhat::names));
  }
  SUBCASE("changed after it was moved into a new folder") {
    REQUIRE(mkdirat(root, "new", 0755) == 0);
    REQUIRE(renameat(root, "folder", root, "new/folder") == 0);
    known.write("new/folder/other", "x");
    CHECK(has(known.find(), known.id("new/folder/other"), MarkWhat::data));
  }
  SUBCASE("moved out of the directory: whoever has it now keeps it") {
    const FileId moved = known.id("moved");
    REQUIRE(renameat(root, "moved", AT_FDCWD, known.scratch.at("kept").c_str()) == 0);
    CHECK(known.find().folders == 1);
    IdEntry entry;
    CHECK_FALSE(known.ids.get(moved, entry));
    CHECK(known.ids.get(known.id("data"), entry));
  }
  SUBCASE("kept as marks, beside those that are there") {
    known.write("data", "x");
    const ForeignChanges found = known.find();
    REQUIRE(save_foreign_changes(known.scratch.path, found, 7) == 0);
    REQUIRE(save_foreign_changes(known.scratch.path, found, 9) == 0);
    const auto numbers = list_marks(known.scratch.path);
    REQUIRE(numbers.value.size() == 2);
    const MarkFileContent kept = read_marks(marks_path(known.scratch.path, 1), 1);
    CHECK(kept.marks == found.marked.marks);
    CHECK(kept.since == 7);
    CHECK(kept.first_new == 0);
    CHECK_FALSE(kept.everything);
  }
}
