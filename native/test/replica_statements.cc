// Tests each statement in each mode. Statements must turn any directories into those of the source,
// in whatever order they arrive, and with changes of the application in between.

#include <doctest/doctest.h>

#include <set>

#include "test/privileges.h"
#include "test/replica_seeds.h"
#include "test/replica_source.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

enum class Piece { inode, entry, listing, data };
using Item = std::tuple<Piece, FileId, std::string>;

/** A resync between two copies in one process. */
class Resync {
 public:
  Resync(uint64_t seed, const Copy& source, const Copy& target, History& history)
      : random_(seed),
        target_(target),
        history_(history),
        source_life_(source),
        source_(source_life_) {
    begin(0);
  }

  void all_of(FileId id) {
    dirty_.insert({Piece::inode, id, ""});
    dirty_.insert({Piece::data, id, ""});
    dirty_.insert({Piece::listing, id, ""});
  }
  void name(FileId parent, const std::string& text) { dirty_.insert({Piece::entry, parent, text}); }

  /**
   * Continues until nothing is dirty, with `changes` changes of the application in between. Returns
   * "" or an error.
   */
  std::string run(size_t changes, int kills, bool in_order) {
    for (size_t turns = 0; !done() || changes > 0; turns++) {
      if (turns > 20'000) return "no end";
      if (changes > 0 && below(3) == 0) {
        changes--;
        change();
      } else if (!dirty_.empty()) {
        auto at = dirty_.begin();
        if (!in_order) std::advance(at, below(dirty_.size()));
        Item item = *at;
        // State the size first. Otherwise, a change that extends the file could reveal old data
        // beyond the size.
        const Item size{Piece::inode, std::get<1>(item), ""};
        if (std::get<0>(item) == Piece::data && dirty_.contains(size)) item = size;
        dirty_.erase(item);
        const Bytes record = state(item);
        if (!record.empty()) records_.push_back(record);
      }
      if (const std::string error = catch_up(); !error.empty()) return error;
      if (!far || dirty_.empty() || below(8) == 0) dirty_.merge(heard_);
      if (kills > 0 && below(20) == 0) {
        kills--;
        begin(checkpoint_ + below(flushed_ - checkpoint_ + 1));
      }
    }
    const int error = changes_->end_resync(nullptr);
    if (error != 0) return std::string("end: ") + changes_->call() + ": " + std::strerror(error);
    return Comparison(target_life_->tree, target_life_->ids, history_).run();
  }

  Changes& changes() { return *changes_; }
  Life& life() { return *target_life_; }
  size_t adopted = 0;
  /**
   * If set, the source receives the target's reports with a delay of some pieces, as over a
   * network. Without the delay, a source that always takes the lowest item could state the same one
   * forever, if that item has to wait until a folder with a higher id is moved.
   */
  bool far = false;

 private:
  size_t below(size_t n) { return static_cast<size_t>(random_() % n); }
  bool done() const { return dirty_.empty() && heard_.empty() && applied_ == records_.size(); }

  /** Starts a new process, which continues after the checkpoint. */
  void begin(size_t from) {
    changes_.reset();
    target_life_ = std::make_unique<Life>(target_);
    changes_ = std::make_unique<Changes>(target_life_->tree, target_life_->ids, nullptr);
    changes_->on_missing([this](const Missing& missing) { hear(missing); });
    REQUIRE(changes_->begin(ApplyMode::resync) == 0);
    applied_ = checkpoint_ = flushed_ = from;
  }

  void hear(const Missing& missing) {
    adopted += missing.adopted && missing.parent != 0 ? 1 : 0;  // a repeated report has no name
    dirty_.swap(heard_);
    if (missing.file != 0) all_of(missing.file);
    if (missing.parent != 0 && !missing.adopted) name(missing.parent, missing.name);
    dirty_.swap(heard_);
  }

  /** Makes one change of the application on the source, then sends it. */
  void change() {
    history_.step();
    const size_t last = history_.size() - 1;
    Changes own(source_life_.tree, source_life_.ids, nullptr);
    own.begin(ApplyMode::normal);
    const auto bytes = history_.records(last, last + 1);
    REQUIRE(apply_one(own, Bytes(bytes.begin(), bytes.end())) == "");
    REQUIRE(own.flush_times() == 0);
    records_.emplace_back(bytes.begin(), bytes.end());
  }

  Bytes state(const Item& item) {
    const auto& [piece, id, text] = item;
    switch (piece) {
      case Piece::inode:
        return source_.inode(id);
      case Piece::entry:
        return source_.entry(id, text);
      case Piece::listing:
        if (below(2) == 0 || source_.listing(id).empty()) return source_.listing(id);
        records_.push_back(source_.listing(id, "", "c"));
        // The directory may change between two ranges.
        while (below(2) == 0) change();
        return source_.listing(id, "c", "");
      case Piece::data:
        return source_.data(id);
    }
    return {};
  }

  std::string catch_up() {
    while (applied_ < records_.size()) {
      const std::string error = apply_one(*changes_, records_[applied_]);
      if (!error.empty()) return error;
      applied_++;
      if (below(8) != 0) continue;
      changes_->flush_times();
      flushed_ = applied_;
    }
    return "";
  }

  std::mt19937_64 random_;
  const Copy& target_;
  History& history_;
  Life source_life_;
  Source source_;
  std::unique_ptr<Life> target_life_;
  std::unique_ptr<Changes> changes_;
  std::set<Item> dirty_, heard_;
  std::vector<Bytes> records_;
  size_t applied_ = 0, checkpoint_ = 0;
  size_t flushed_ = 0;  // where the mtimes were last set, so that a checkpoint is possible
};

/** Declares everything that the records from `first` on refer to as dirty. */
void touched(Resync& resync, const History& history, size_t first) {
  for (size_t at = first; at < history.size(); at++) {
    Record record;
    REQUIRE(parse_record(history.records(at, at + 1), record) == ParseStatus::ok);
    resync.all_of(record.head.file);
    FileId parents[2] = {0, 0};
    if (record.kind == Kind::create) parents[0] = record.create.parent;
    if (record.kind == Kind::link) parents[0] = record.link.parent;
    if (record.kind == Kind::unlink) parents[0] = record.unlink.parent;
    if (record.kind == Kind::rename) {
      parents[0] = record.rename.parent;
      parents[1] = record.rename.new_parent;
      if (record.rename.replaced != 0) resync.all_of(record.rename.replaced);
    }
    if (parents[0] != 0) {
      resync.name(parents[0], std::string(record.name));
      resync.all_of(parents[0]);
    }
    if (parents[1] != 0) {
      resync.name(parents[1], std::string(record.second));
      resync.all_of(parents[1]);
    }
  }
}

/**
 * Resyncs two copies with a common past. The changes that only one of them has are dirty. Returns
 * "" if they are equal in the end.
 */
std::string after_a_fork(uint64_t seed) {
  std::mt19937_64 random(seed);
  const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
  History::Options options;
  options.volumes = below(4) == 0 ? 2 : 1;
  options.folders = 2 + static_cast<int>(below(6));
  options.names_only = below(2) == 0;
  if (seed % 4 == 0) options.only_folders();
  History history(seed, options);
  const Copy source(history), target(history);
  const size_t common = below(40);
  for (size_t n = 0; n < common; n++) history.step();
  History other = history;
  other.fork(seed + 1);
  for (size_t n = below(30); n > 0; n--) history.step();
  for (size_t n = below(30); n > 0; n--) other.step();
  {
    Life life(source);
    std::string error = apply(life, history, 0, history.size(), false);
    if (!error.empty()) return "source: " + error;
    Life there(target);
    error = apply(there, other, 0, other.size(), false);
    if (!error.empty()) return "target: " + error;
  }
  Resync resync(seed, source, target, history);
  resync.far = options.folders_only;
  touched(resync, history, common);
  touched(resync, other, common);
  return resync.run(below(30), static_cast<int>(below(3)), below(2) == 0);
}

/**
 * Resyncs a target that the source knows nothing about. It is either empty, or, if `foreign`, has
 * the same names but no ids.
 */
std::string first_copy(uint64_t seed, bool foreign, size_t& adopted) {
  std::mt19937_64 random(seed);
  const auto below = [&](size_t n) { return static_cast<size_t>(random() % n); };
  History::Options options;
  options.volumes = below(4) == 0 ? 2 : 1;
  History history(seed, options);
  const Copy source(history), target(history);
  for (size_t n = 10 + below(60); n > 0; n--) history.step();
  {
    Life life(source);
    const std::string error = apply(life, history, 0, history.size(), false);
    if (!error.empty()) return "source: " + error;
  }
  if (foreign) {
    History other = history;
    other.fork(seed + 1);
    for (size_t n = below(20); n > 0; n--) other.step();
    Life there(target, "other ids");
    const std::string error = apply(there, other, 0, other.size(), false);
    if (!error.empty()) return "target: " + error;
  }
  Resync resync(seed, source, target, history);
  for (FileId root = 1; root <= static_cast<FileId>(options.volumes); root++) resync.all_of(root);
  const std::string error = resync.run(below(30), static_cast<int>(below(3)), below(2) == 0);
  adopted += resync.adopted;
  return error;
}

}  // namespace

TEST_CASE("statements: what two servers did apart from each other becomes one" *
          needs(Privilege::files)) {
  for_seeds(600, [](uint64_t seed) { return after_a_fork(seed); });
}

TEST_CASE("statements: the listing of the roots makes a first copy" * needs(Privilege::files)) {
  size_t adopted = 0;
  for_seeds(150, [&](uint64_t seed) { return first_copy(seed, false, adopted); });
  CHECK(adopted == 0);
}

TEST_CASE("statements: files that are there already are taken for the source's" *
          needs(Privilege::files)) {
  size_t adopted = 0;
  for_seeds(150, [&](uint64_t seed) { return first_copy(seed, true, adopted); });
  CHECK(adopted > 0);
}
