#pragma once
#include <condition_variable>
#include <functional>
#include <mutex>
#include <string_view>

#include "replica/state/shared.h"

namespace holdfast::replica {

/** What is needed to finish a change of names. It is in Intent::bytes, followed by the names. */
struct IntentPlan {
  FileId parent = 0;
  FileId new_parent = 0;
  uint32_t mode = 0;  // as requested
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t flags = 0;  // meaning depends on the opcode
  uint16_t name_size = 0;
  uint16_t new_name_size = 0;
  uint32_t reserved = 0;
};

/** What the elements of Intent::before contain. */
enum IntentBefore : size_t {
  before_file = 0,      // the file that is removed, renamed or linked
  before_replaced = 1,  // rename: the file that had the new name
  before_flags = 2,     // IntentFlags
  before_count = 3,     // OPEN, RELEASE: how often the file was open
  before_unlinked = 3,  // rename that ends replication: LSN of the record about the replaced file
};

enum IntentFlags : uint64_t {
  intent_last_name = 1,  // unlink, rename: the removed or replaced file has no other name
  intent_directory = 2,  // the removed file is a directory
  intent_local = 4,      // no record contains the change
  intent_existed = 8,    // xattr: the attribute existed before
  intent_exchange = 16,  // rename
  intent_publish = 32,   // rename, link: the file becomes replicated
  intent_withdraw = 64,  // rename: the file stops being replicated
  intent_replaced_local = 128,
  intent_turns_local =
      256,  // the removed or replaced file keeps only names that are not replicated
};

/** With either of these, the peer is told that the file has lost its last name. */
inline constexpr uint64_t intent_last_for_peer = intent_last_name | intent_turns_local;

/**
 * Slots in shared memory for changes that must not be made twice. A change has a slot from before
 * the local call until after the answer. Phases: 0 = free, 1 = under way, 2 = done and in the ring.
 */
class Intents {
 public:
  explicit Intents(Shared* shared) : shared_(shared) {}

  /**
   * Claims a slot for a request, which `volume` and `unique` identify. Waits if all are taken. The
   * caller fills the slot and sets phase 1, for example with `plan`.
   */
  Intent* begin(uint32_t opcode, uint8_t volume, uint64_t unique);
  /** Stores the plan and the two names, and sets phase 1. */
  static void plan(Intent* intent, IntentPlan plan, std::string_view name,
                   std::string_view new_name);
  static void read_plan(const Intent& intent, IntentPlan& plan, std::string_view& name,
                        std::string_view& new_name);
  /** Sets phase 2: the change is done and in the ring. */
  static void done(Intent* intent, Lsn lsn);
  void end(Intent* intent);
  /**
   * Returns the slot that an earlier process left for this request, or nullptr if there is none.
   */
  Intent* left(uint8_t volume, uint64_t unique);

  static uint32_t opcode_of(const Intent& intent) { return intent.opcode & 0xffffff; }
  static uint8_t volume_of(const Intent& intent) {
    return static_cast<uint8_t>(intent.opcode >> 24);
  }
  /**
   * Takes over the slots of an earlier process, before any request is served. `awaits` (volume,
   * unique) says whether the kernel still waits for a request. If not, its change is over and the
   * slot is freed. `finish` gets each change that was under way, and may free its slot too.
   */
  void inherit(const std::function<bool(uint8_t, uint64_t)>& awaits,
               const std::function<void(Intent&)>& finish);

 private:
  static constexpr uint32_t claimed = 3;  // phase of a slot that is being filled

  Shared* shared_;
  std::mutex mutex_;
  std::condition_variable freed_;
  bool inherited_[intent_slots] = {};
  bool any_inherited_ = false;
  std::atomic<bool> waiting_{false};
};

}  // namespace holdfast::replica
