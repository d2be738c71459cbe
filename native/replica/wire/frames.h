#pragma once
#include <cstdint>

#include "replica/wire/record.h"
#include "replica/wire/watermarks.h"

/**
 * The protocol between two replication engines, inside TLS 1.3. The primary connects, and both
 * sides present a certificate of the cluster. Each frame is a FrameHead followed by `size` bytes.
 * Integers are little-endian.
 */
namespace holdfast::replica {

inline constexpr uint32_t stream_magic = 0x31524648;  // "HFR1"
inline constexpr uint32_t stream_version = 3;
inline constexpr uint32_t max_frame = 4u << 20;

enum class Frame : uint32_t {
  hello = 1,     // from the primary, the first frame: HelloBody
  welcome = 2,   // from the secondary, in answer to hello: WelcomeBody
  refuse = 3,    // from either side: RefuseBody; the sender then closes the connection
  records = 4,   // from the primary: whole records, no pads
  barrier = 5,   // from the primary: BarrierBody, the LSN to make durable and acknowledge
  ack = 6,       // from the secondary: AckBody
  space = 7,     // from the secondary, every second: SpaceBody for each volume
  leave = 8,     // from either side: LeaveBody; the sender disconnects on purpose and says why
  ping = 9,      // from either side, after a second in which nothing else was sent: no body
  differs = 10,  // from the secondary: the result of a check record (verify.h)
  resync = 11,   // from the primary, after welcome: ResyncBody, which announces a resync
  touched = 12,  // from the secondary, after resync: TouchedBody, what only it may have changed
  ready = 13,    // from the secondary, after touched: ReadyBody; it accepts statements from here on
  missing = 14,  // from the secondary: MissingBody; a record needs a file that it does not have
  whole = 15,    // from the secondary: ReadyBody; its copy durably counts as in sync
  backlog = 16,  // from the secondary, if `hello` has asked for it: BacklogBody
  checkpoint = 17,  // from a primary that has got `backlog`: asks for a checkpoint; no body
  // From the primary, if both sides keep watermarks: WatermarkBody.
  watermark = 18,
};
inline constexpr Frame last_frame = Frame::watermark;

struct FrameHead {
  uint32_t type;
  uint32_t size;
};

struct HelloBody {
  uint32_t magic;
  uint32_t version;
  uint8_t set[16];
  uint32_t node;
  uint32_t volumes;
  uint64_t epoch;
  Lsn first;  // first record that the primary still has, or last + 1 if it has none
  Lsn last;
  uint32_t flags;    // HelloFlags
  uint32_t history;  // number of EpochStart entries (super.h) that follow
  /**
   * In a resync: `applied` of the last acknowledgement that this process has received, over any
   * connection, or 0. The target repeats what it reported for later records.
   */
  Lsn applied;
};

enum HelloFlags : uint32_t {
  // Acknowledge receipt at once, before the journal is written; used for `strict` and
  // async="second". Without this flag there is one acknowledgement for each write of the journal.
  hello_receipts = 1,
  hello_backlog = 2,      // the primary understands `backlog`; an older secondary ignores this
  hello_watermarks = 16,  // the primary keeps watermarks, and asks for those of the copy
};

/**
 * The second byte of the flags of `hello` says how many MiB of statements the primary sends before
 * it waits for them (gaps.h). With 0, the secondary writes every record to its journal.
 */
inline constexpr uint32_t window_shift = 8, most_window_mib = 255;

struct WelcomeBody {
  uint64_t epoch;  // epoch of the last record that the secondary has
  Lsn durable;
  uint64_t chain;       // chain value at `durable`
  uint64_t resync;      // number of the resync under way on the secondary, 0 = none
  uint64_t base_epoch;  // if inconsistent, the state to which the undo log leads back; otherwise 0
  Lsn base_lsn;
  uint32_t node;
  uint32_t state;    // DiskState
  uint32_t flags;    // WelcomeFlags
  uint32_t history;  // number of EpochStart entries (super.h) that follow
};

enum WelcomeFlags : uint32_t {
  // This copy was a primary that was not stopped in order, so it may have more than it reports.
  // During a resync the same applies to its base.
  welcome_was_primary = 1,
  welcome_marks_lost = 2,  // its marks are lost, so it does not know what it may have changed
  // Others changed its files while no engine was looking after them, and it reports which
  // (`touched`). `marks_lost` is set too, so that a primary that does not know this flag compares
  // everything.
  welcome_changed = 4,
  welcome_watermarks = 16,  // its Watermarks follow the history
};

/**
 * Sent by the primary in answer to `welcome`, unless the records simply continue where the copy
 * ends. In that case `records` or `barrier` follows at once, and only then does the copy adopt
 * the history from `hello`, because a fork is refused after `welcome`.
 *
 * If `rejoin` is catch_up, the records continue there as well, but the primary acknowledges
 * writes without this copy. The copy is `outdated` until `synced` arrives. It is still a prefix
 * of the history, so it needs no base, undo log or statements.
 *
 * Otherwise the copy applies everything that it has, and its superblock says `inconsistent`, with
 * the base that it already has, if any. Its journal starts again after the tail. If `run` is the
 * resync that it is already in, this begins another round.
 */
struct ResyncBody {
  uint64_t run;                // number of the resync, never 0
  uint64_t lsn, epoch, chain;  // the Tail that the next record follows
  uint32_t rejoin;             // Rejoin (lineage.h)
  uint32_t reserved;
};

/**
 * Followed by `count` entries of type Mark (marks.h). Sent in as many frames as needed before
 * `ready`, and again in each round of a resync until the copy is whole. A frame with `everything`
 * set may also come later, when reports of this resync were lost.
 */
struct TouchedBody {
  uint64_t run;
  FileId first_new;  // the copy created the files with this id and later ones; 0 = none
  uint32_t count;
  uint32_t everything;  // 1 = the copy does not know what it changed
};

/**
 * A `whole` that is lost with its connection is not repeated, because the next `welcome` says
 * `in_sync`.
 */
struct ReadyBody {
  uint64_t run;
  Lsn lsn;  // ready: LSN that the next record follows; whole: LSN of the record `synced`
};

/**
 * Followed by the name. `file` is the missing file. If a name is given, it should refer to that
 * file; `file` is 0 if the target does not know which one it should be. This frame precedes the
 * first acknowledgement whose `applied` covers the record in question. It is repeated on each new
 * connection until a `hello` shows that this acknowledgement was received.
 */
struct MissingBody {
  FileId file;
  FileId parent;  // directory of the name, 0 = no name is given
  uint32_t name_size;
  uint32_t flags;  // MissingFlags
};

enum MissingFlags : uint32_t {
  missing_adopted = 1,  // a foreign file with this name and type was adopted, so compare it
};

/** Watermarks that are durable on the primary. */
struct WatermarkBody {
  Position sent;  // of the stream to this copy
  Position shared;
};

struct RefuseBody {
  uint32_t reason;  // Refusal
  uint32_t reserved;
};

enum class Refusal : uint32_t {
  set = 1,  // this copy belongs to another mirror
  version = 2,
  epoch = 3,    // the primary's epoch is older than the secondary's
  role = 4,     // this server is not a secondary
  history = 5,  // the primary's ring does not continue where the copy ends, and it cannot resync
  state = 6,    // this copy has failed
  volumes = 7,  // the number of directories differs
  fork = 8,     // from the primary (lineage.h): both sides acknowledged alone
  behind = 9,   // only the other copy has later changes, so this server must not be the primary
  unrelated = 10,
  older = 11,  // the primary has lost changes that it once had, and the other copy has them
};

/** Returns the name that events and `status` use. */
inline const char* name_of(Refusal refusal) {
  switch (refusal) {
    case Refusal::set:
      return "set";
    case Refusal::version:
      return "version";
    case Refusal::epoch:
      return "epoch";
    case Refusal::role:
      return "role";
    case Refusal::history:
      return "history";
    case Refusal::state:
      return "state";
    case Refusal::volumes:
      return "volumes";
    case Refusal::fork:
      return "fork";
    case Refusal::behind:
      return "behind";
    case Refusal::unrelated:
      return "unrelated";
    case Refusal::older:
      return "older";
  }
  return "unknown";
}

struct BarrierBody {
  Lsn lsn;
};

struct AckBody {
  Lsn received;
  Lsn durable;
  Lsn applied;
};

struct SpaceBody {
  uint64_t blocks, free_blocks, files, free_files;
  uint32_t block_size;
  uint32_t volume;
};

inline constexpr uint64_t unknown_ms = ~uint64_t{0};

/** What a secondary has in its journal, but not yet durably in its files. */
struct BacklogBody {
  uint64_t bytes;
  uint64_t journal_size;
  Lsn checkpointed;      // the backlog begins after this record
  uint64_t takeover_ms;  // the estimated time to apply and sync it, or unknown_ms
};

struct LeaveBody {
  uint32_t error;   // errno, or 0 if it leaves on request
  uint32_t reason;  // Leave
  Lsn durable;
};

enum class Leave : uint32_t {
  stop = 1,      // stopped in order
  journal = 2,   // the journal cannot be written
  apply = 3,     // a change cannot be applied
  protocol = 4,  // a record that does not follow, or an invalid frame
};

/** Returns the name that events use. */
inline const char* name_of(Leave leave) {
  switch (leave) {
    case Leave::stop:
      return "stop";
    case Leave::journal:
      return "journal";
    case Leave::apply:
      return "apply";
    case Leave::protocol:
      return "protocol";
  }
  return "unknown";
}

}  // namespace holdfast::replica
