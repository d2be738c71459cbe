#include "replica/receive/intake.h"
#include "test/fuzz/replica_fuzz.h"

/**
 * Tests how the secondary receives a stream of valid and damaged records. The stream is cut into
 * pieces, and the journal is written in between, possibly while more data arrives. The accepted
 * records must be those that were sent, in order, up to the first damaged byte. The journal must
 * return exactly what was written.
 */
using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::fuzz;

namespace {

constexpr uint64_t journal_size = 256 * journal_block;

class NoTarget final : public ApplyTarget {
 public:
  bool submit(Batch) override { return true; }
  bool end_replay() override { return true; }
  void stop_comparing() override {}
  bool drain() override { return true; }
  Result<JournalPoint> checkpoint() override { return Result<JournalPoint>::success({}); }
  int begin_resync(const JournalPoint&) override { return 0; }
};

struct Stream {
  std::vector<uint8_t> bytes;
  size_t good = 0;    // number of bytes before the first damaged record
  Lsn good_last = 0;  // LSN of the last valid record before it
};

/** Creates the stream that the first half of an input describes. */
Stream make(Input& input, Tail tail) {
  Stream stream;
  stream.good_last = tail.lsn;
  bool spoilt = false;
  for (unsigned count = input.take<uint8_t>() % 24u; count > 0 && !input.empty(); count--) {
    const auto what = input.take<uint8_t>();
    const auto amount = input.take<uint16_t>();
    const Tail before = tail;
    std::vector<uint8_t> record;
    if (what < 8) {
      const auto raw = input.bytes(amount % 512u);
      record.assign(raw.begin(), raw.end());
      // Raw bytes are never a valid record, because they cannot contain the right chain value.
      spoilt = spoilt || !record.empty();
    } else {
      // A lost record is larger than any record that is sent. If it were equal to the record that
      // case 40 sends before it, the records after the lost one would also follow that one.
      const size_t data = what == 41 ? 9000u : amount % 9000u;
      record = write_of(data, tail, 1 + (what == 255 ? 9u : 0u));
      if (what == 255) spoilt = true;  // from an epoch that does not match the connection
      if (what >= 9 && what < 40) {
        const size_t at = input.take<uint32_t>() % (sizeof(RecordHead) + sizeof(WriteBody));
        const uint8_t flip = input.take<uint8_t>();
        record[at] ^= flip;
        spoilt = spoilt || flip != 0;
      }
      if (what == 40) {
        tail = before;  // the next record has the same LSN
      }
      if (what == 41) {
        record.clear();
        spoilt = true;  // lost, so the next record does not follow
      }
    }
    if (what == 40 && !spoilt) {
      stream.bytes.insert(stream.bytes.end(), record.begin(), record.end());
      stream.good = stream.bytes.size();
      stream.good_last = before.lsn + 1;
      spoilt = true;  // applies to everything that follows
      continue;
    }
    stream.bytes.insert(stream.bytes.end(), record.begin(), record.end());
    if (spoilt) continue;
    stream.good = stream.bytes.size();
    stream.good_last = tail.lsn;
  }
  return stream;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static NoTarget target;
  static Journal& journal = scratch_journal(journal_size);
  static Feed feed(journal, target, {});  // never started: it only lends buffers
  // Use a new chain value for each run. Otherwise, equal records from an earlier run would
  // correctly follow.
  static Tail begin{1, 1, 0};
  begin.chain++;
  must(journal.reset(begin) == 0, "reset");
  Input input(data, size);
  const Stream stream = make(input, begin);
  Intake intake(journal, feed);
  intake.begin(1);
  std::span<const uint8_t> rest = stream.bytes;
  bool taken = true, writing = false;
  const auto end_write = [&] {
    if (writing) must(intake.end_write() == 0, "written");
    intake.pass_on();
    writing = false;
  };
  const auto begin_write = [&] {
    end_write();
    const int error = intake.begin_write(-1);
    must(error == 0 || error == ENOSPC, "write");
    writing = error == 0;
    return writing;
  };
  while (taken && !rest.empty()) {
    const auto step = input.take<uint16_t>();
    const std::span<uint8_t> room = intake.room();
    must(!room.empty(), "room");
    const size_t part = std::min({rest.size(), room.size(), size_t{1} + step % 5000u});
    std::memcpy(room.data(), rest.data(), part);
    rest = rest.subspan(part);
    taken = intake.took(part);
    if ((step & 0x8000) != 0 || intake.full()) {
      if (!begin_write()) journal.free_to(journal.end().cursor);
      if ((step & 0x4000) == 0) end_write();
    }
  }
  must(intake.received().lsn == stream.good_last, "what was taken is what was good");
  // All damaged records have been detected by now, except for an incomplete one at the end.
  const Lsn received = intake.received().lsn;
  intake.cut();
  must(intake.whole(), "cut");
  const bool room = begin_write();
  end_write();
  if (room) must(journal.end().tail.lsn == received, "written");
  // Some of the journal was freed in the meantime.
  if (journal.used() != journal.end().cursor) return 0;
  // The journal must return all valid bytes from the beginning.
  const Lsn written = journal.end().tail.lsn;
  size_t at = 0;
  Lsn last = begin.lsn;
  const Result<JournalPoint> end =
      journal.recover({0, begin}, [&](const Record& record, std::span<const uint8_t> bytes) {
        must(at + bytes.size() <= stream.good, "nothing but good bytes");
        must(std::memcmp(bytes.data(), stream.bytes.data() + at, bytes.size()) == 0, "the same");
        at += bytes.size();
        last = record.head.lsn;
      });
  must(end.ok() && last == written, "all that was written");
  return 0;
}
