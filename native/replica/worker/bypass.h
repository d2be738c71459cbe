#pragma once
#include <atomic>
#include <functional>
#include <future>
#include <optional>
#include <thread>

#include "replica/files/foreign_changes.h"
#include "replica/files/foreign_writes.h"
#include "replica/worker/holders.h"
#include "replica/worker/volumes.h"

namespace holdfast::replica {

/** What a role does about writes that have bypassed it. All are called on the watch's thread. */
struct BypassHooks {
  /** Has these files compared with the other copies. Returns false if that must be tried later. */
  std::function<bool(const ForeignChanges&, const std::atomic<bool>& stop)> compare;
  /** Called now and then. Returns false while a crash would lose what `compare` has accepted. */
  std::function<bool()> settle = [] { return true; };
  /** Called when something was mounted or unmounted on this server. */
  std::function<void()> mounts_changed = [] {};
};

/**
 * A guard does not stop descriptors, working directories and mount namespaces that are older than
 * it (holders.h), and an administrator can unmount it. The directories are then *exposed*. For as
 * long as they are, this class finds what is written that way, and has it compared.
 *
 * Meanwhile, the state folder has an empty file `exposed`. All such writes before its mtime have
 * been dealt with, so the next engine searches for changes from that time on.
 */
class BypassWatch {
 public:
  BypassWatch(Events& events, const OpenLine& line, Volumes& volumes, Tree& tree, Ids& ids)
      : events_(events), line_(line), volumes_(volumes), tree_(tree), ids_(ids) {}
  ~BypassWatch() { stop(); }

  /** Returns the time in `exposed`, in ns on the wall clock. */
  std::optional<int64_t> noted() const;
  /** Looks for holders. Call it once the guards are up, and before the search for changes. */
  void look();
  /** Says that writes since this time may have gone unnoticed. */
  void missed(int64_t since_ns);
  /** Starts the thread. What the search has found must be durable by now. */
  void start(BypassHooks hooks);
  void stop();
  /** Removes `exposed` if nothing is left to compare. Call it after the end of the role is noted.
   */
  void finish();
  /** May be called from any thread. */
  bool exposed() const { return exposed_; }
  void status(Line& line) const;

 private:
  void run();
  void check_guards(int64_t intact_ns);
  void expose(int64_t since_ns);
  void note() const;
  void search();
  void follow_holders();
  void collect();
  void pass_on();
  bool is_clear();
  std::string path() const { return volumes_.state_path("exposed"); }

  Events& events_;
  const OpenLine& line_;
  Volumes& volumes_;
  Tree& tree_;
  Ids& ids_;
  BypassHooks hooks_;
  ForeignWrites writes_;
  std::map<FileId, IdEntry> written_;  // not passed on yet
  bool missed_ = false;                // only a search by ctime finds what was written
  Exposure exposure_ = Exposure::none;
  std::future<Exposure> search_;
  int64_t since_ns_ = 0;  // the time in `exposed`
  int64_t next_search_ns_ = 0, next_pass_ns_ = 0, pause_ns_ = 0;
  std::atomic<bool> exposed_{false}, unsettled_{false}, stopping_{false};
  Fd wake_;
  std::thread thread_;
};

}  // namespace holdfast::replica
