#pragma once
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include "replica/resync/dirty.h"
#include "replica/send/link.h"
#include "replica/send/rejoin.h"
#include "replica/worker/role.h"

/**
 * The part of bringing a peer back that deals with files: the dirty set, the marks and the resync.
 */
namespace holdfast::replica {

class Rejoiner final : public Rejoining {
 public:
  /**
   * All arguments must outlive this object and the link. `folder` is the state folder. `rate` is in
   * bytes per second; 0 = no limit.
   */
  Rejoiner(Tree& tree, const Ids& ids, Events& events, uint32_t volumes, std::string folder,
           uint64_t rate);
  /** Sets the folder in which a distant copy's dirty set is saved. */
  void set_folder(std::string own) { own_ = std::move(own); }
  ~Rejoiner() override;

  /** Makes dirty what the marks cover. */
  void add(const Marked& marked);
  /**
   * Sets the marks that `follows` informs, once they are open. `copy` is the number of this copy
   * there.
   */
  void set_marks(Marks* marks, uint32_t copy = 0) {
    marks_ = marks;
    copy_ = copy;
  }
  /**
   * Says whether the saved dirty set has changes that the marks do not cover. If so, it counts in
   * addition to them until the copy follows.
   */
  void count_saved(bool counts) { saved_counts_ = counts; }
  bool saved_counts() const { return saved_counts_; }
  // May be called from any thread.
  DirtyTotals totals() const { return dirty_.totals(); }
  const ResyncProgress& shown() const {
    const Resync* resync = shown_.load();
    return resync == nullptr ? nothing_ : resync->progress();
  }
  /** Returns the speed of this copy's resyncs, or nothing while the copy follows. Any thread may
   * call it. */
  std::optional<Speed> speed() const;
  /** Sets it until the copy follows again. Does nothing if it follows. Any thread may call it. */
  void set_speed(Speed speed);
  /** Makes resyncs possible. Call it once the directories are served. */
  void attach(Link& link, Locks& locks);
  /** Notes files that were changed without a record. They count until a resync has compared them.
   */
  void doubt(const Marked& marked);
  /** Begins that resync if the copy counts as in sync. Returns true if no doubts are left. */
  bool settle_doubts(Link& link) const;
  /** Durably saves what is dirty, for the next process. Returns 0 or errno. */
  int save();
  /**
   * Loads what the previous process saved. Returns 0 or errno. After an error, that process's marks
   * count instead.
   */
  int load();
  /** May be called from any thread. */
  void status(Line& line) const;

  void touch(const Record& record) override { dirty_.touch(record); }
  void touched(const Marked& marked) override { add(marked); }
  void own_marks() override;
  void compare_all() override { dirty_.compare_all(); }
  void first_copy(bool has_files) override;
  bool has_doubts() const override;
  void take_doubts() override;
  void clear() override;
  void follows(bool peer) override;
  bool nothing_dirty() const override { return dirty_.empty(); }
  bool known() const override { return !dirty_.totals().everything; }
  void start(uint64_t run, std::function<void()> whole,
             std::function<void(int error, const char* call)> failed) override;
  void stop() override { resync_->stop(); }
  bool missing(std::span<const uint8_t> body) override { return resync_->missing(body); }
  void differs(std::span<const uint8_t> body) override { resync_->differs(body); }
  const ResyncProgress& progress() const override {
    return resync_ ? resync_->progress() : nothing_;
  }

 private:
  class Stream;
  std::string saved() const { return own_ + "/dirty"; }

  Tree& tree_;
  const Ids& ids_;
  Events& events_;
  const uint32_t volumes_;
  const std::string folder_;
  std::string own_;
  const uint64_t rate_;
  Marks* marks_ = nullptr;
  uint32_t copy_ = 0;
  std::atomic<bool> saved_counts_{false};
  std::atomic<bool> follows_{true};
  std::atomic<Speed> speed_{Speed::normal};
  Dirty dirty_;
  std::vector<FileId> names_first_;  // for the next start
  struct Doubts {
    std::set<Mark> marks;
    bool everything = false;
    bool taken = false;  // all of them are part of the present resync
  } doubts_;
  mutable std::mutex doubts_mutex_;
  std::unique_ptr<Stream> stream_;
  std::unique_ptr<Resync> resync_;
  std::atomic<const Resync*> shown_{nullptr};
  ResyncProgress nothing_;
};

}  // namespace holdfast::replica
