#include "replica/state/journal.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "replica/wire/upheld.h"

namespace holdfast::replica {
namespace {

constexpr size_t read_bytes = 1u << 20;
// At a takeover, the first read usually finds the end, and clients wait for it.
constexpr size_t first_read_bytes = 64u << 10;
// Room for the rest of the block before a record, the record itself, and one more read.
constexpr size_t buffer_bytes = 4u << 20;
static_assert(buffer_bytes >= journal_block + max_record + read_bytes);
// No machine writes that much, so a cursor beyond this is invalid.
constexpr uint64_t max_cursor = 1ull << 62;

constexpr uint64_t block_up(uint64_t bytes) {
  return (bytes + journal_block - 1) & ~uint64_t{journal_block - 1};
}

/** Returns true if the records lead from one tail to the other, without a gap or a remainder. */
bool leads(std::span<const uint8_t> records, Tail from, const Tail& to) {
  for (RecordHead head; records.size() >= sizeof head; records = records.subspan(head.size)) {
    std::memcpy(&head, records.data(), sizeof head);
    if (!follows(from, head) || head.size > records.size()) return false;
    from = tail_after(head);
  }
  return records.empty() && from.lsn == to.lsn && from.chain == to.chain;
}

}  // namespace

Result<bool> Journal::open(const std::string& path, uint64_t size) {
  if (size == 0 || size % journal_block != 0 || size > max_cursor) {
    return Result<bool>::failure(EINVAL, "open");
  }
  // A link leads to another device. If that is absent, no empty journal may take its place.
  struct stat is {};
  const bool linked = lstat(path.c_str(), &is) == 0 && S_ISLNK(is.st_mode);
  if (linked && stat(path.c_str(), &is) != 0) return Result<bool>::failure(errno, "journal");
  Result<DurableFile> file = open_durable(path, size, nullptr);
  if (!file.ok()) return Result<bool>::failure(file.error, file.call);
  const bool sealed = linked && file.value.size == size + journal_block;
  if (file.value.size != size && !sealed) return Result<bool>::failure(EINVAL, "fstat");
  file_ = std::move(file.value);
  size_ = size;
  free_ = 0;
  end_ = {};
  return Result<bool>::success(file_.made);
}

int Journal::reset(const Tail& tail) {
  // Clears the first block, where a record of the discarded history could otherwise follow `tail`.
  const AlignedBuffer zeros(journal_block);
  const int error = write_at(file_.fd.get(), zeros.data(), journal_block, 0);
  if (error != 0) return error;
  free_ = 0;
  end_ = {0, tail};
  return 0;
}

Result<JournalPoint> Journal::recover(
    const JournalPoint& from,
    const std::function<void(const Record&, std::span<const uint8_t>)>& each) {
  using Outcome = Result<JournalPoint>;
  const bool first = from.tail.lsn == 0 && from.cursor != 0;
  if (from.cursor % journal_block != 0 || from.cursor > max_cursor || first) {
    return Outcome::failure(EBADMSG, "recover");
  }
  // A write that was under way when the process died may still be in the disk's cache only.
  if (fdatasync(file_.fd.get()) != 0) return Outcome::failure(errno, "fdatasync");
  JournalReader reader(*this, from);
  for (;;) {
    Record record;
    std::span<const uint8_t> bytes;
    const Result<bool> next = reader.next(from.cursor + size_, record, bytes);
    if (!next.ok()) return Outcome::failure(next.error, next.call);
    if (!next.value) break;
    if (each) each(record, bytes);
  }
  free_ = from.cursor;
  end_ = reader.point();
  return Outcome::success(end_);
}

int Journal::write(uint8_t* buffer, size_t size, const Tail& tail) {
  const int error = begin_write(buffer, size, tail, -1);
  return error != 0 ? error : end_write();
}

int Journal::begin_write(uint8_t* buffer, size_t size, const Tail& tail, int bell) {
  const uint64_t whole = block_up(size);
  if (whole > room()) return ENOSPC;
  if (faults_ != nullptr && faults_->journal_skips_record) {
    std::memset(buffer, 0, sizeof(RecordHead));
  }
  // A recovery stops at the first record that does not follow, and loses all that come after it.
  if (!UPHELD(faults_, !writing() && leads({buffer, size}, end_.tail, tail))) {
    return invariant_error;
  }
  std::memset(buffer + size, 0, static_cast<size_t>(whole - size));
  const uint64_t position = end_.cursor % size_;
  const auto before_end = static_cast<size_t>(std::min(whole, size_ - position));
  const int fd = file_.fd.get();
  int error = 0;
  if (before_end == whole) {
    aside_.begin(fd, buffer, whole, position, bell);
  } else {
    error = write_at(fd, buffer, before_end, position);
    if (error == 0) aside_.begin(fd, buffer + before_end, whole - before_end, 0, bell);
  }
  if (error != 0) return error == ENOSPC ? EIO : error;
  written_ = whole;
  written_tail_ = tail;
  return 0;
}

int Journal::end_write() {
  if (!writing()) return 0;
  const int error = aside_.end();
  if (error == 0) end_ = {end_.cursor + written_, written_tail_};
  written_ = 0;
  return error == ENOSPC ? EIO : error;
}

void Journal::skip(size_t size, const Tail& tail) {
  end_ = {end_.cursor + block_up(size), tail};
}

void Journal::free_to(uint64_t cursor) {
  free_ = std::clamp(cursor, free_, end_.cursor);
}

int Journal::read(uint64_t cursor, uint8_t* buffer, size_t size) const {
  while (size > 0) {
    const uint64_t position = cursor % size_;
    const auto part = static_cast<size_t>(std::min<uint64_t>(size, size_ - position));
    const int error = read_at(file_.fd.get(), buffer, part, position);
    if (error != 0) return error;
    cursor += part;
    buffer += part;
    size -= part;
  }
  return 0;
}

JournalReader::JournalReader(const Journal& journal, const JournalPoint& from)
    : journal_(journal),
      buffer_(buffer_bytes, false),
      base_(from.cursor),
      end_(from.cursor),
      tail_(from.tail),
      start_(from) {}

JournalPoint JournalReader::point() const {
  return {block_up(end_), tail_};
}

int JournalReader::more(uint64_t limit) {
  // Only whole blocks are moved, so that the memory for the next read is aligned.
  const size_t passed = at_ / journal_block * journal_block;
  if (passed > 0 && buffer_.size() - filled_ < read_bytes) {
    std::memmove(buffer_.data(), buffer_.data() + passed, filled_ - passed);
    base_ += passed;
    filled_ -= passed;
    at_ -= passed;
  }
  const size_t most = filled_ == 0 ? first_read_bytes : read_bytes;
  const size_t size = std::min<size_t>(
      most, static_cast<size_t>(std::min<uint64_t>(limit - base_ - filled_, buffer_bytes)));
  const int error = journal_.read(base_ + filled_, buffer_.data() + filled_, size);
  if (error == 0) filled_ += size;
  return error;
}

Result<JournalReader::Look> JournalReader::look(uint64_t limit, Record& record,
                                                std::span<const uint8_t>& bytes) {
  using Outcome = Result<Look>;
  for (;;) {
    const std::span<const uint8_t> rest(buffer_.data() + at_, filled_ - at_);
    const ParseStatus status = parse_record(rest, record);
    if (status == ParseStatus::incomplete) {
      if (base_ + filled_ >= limit) return Outcome::success(Look::beyond);
      const int error = more(limit);
      if (error != 0) return Outcome::failure(error, "pread");
      continue;
    }
    if (status != ParseStatus::ok || record.kind == Kind::pad) {
      return Outcome::success(Look::absent);
    }
    const Faults* faults = journal_.faults();
    const bool any = faults != nullptr && faults->skip_journal_check;
    if (!any && !follows(tail_, record.head)) return Outcome::success(Look::absent);
    bytes = rest.first(record.head.size);
    return Outcome::success(Look::found);
  }
}

Result<bool> JournalReader::next(uint64_t limit, Record& record, std::span<const uint8_t>& bytes) {
  for (;;) {
    if (base_ + at_ >= limit) return Result<bool>::success(false);
    const Result<Look> seen = look(limit, record, bytes);
    if (!seen.ok()) return Result<bool>::failure(seen.error, seen.call);
    if (seen.value == Look::found) {
      if ((base_ + at_) % journal_block == 0) start_ = {base_ + at_, tail_};
      tail_ = tail_after(record.head);
      at_ += record.head.size;
      end_ = base_ + at_;
      return Result<bool>::success(true);
    }
    // After the last record of a write, or after the remains of a torn one, the next write starts
    // at the next block. If there is nothing there either, this is the end.
    const uint64_t next = block_up(base_ + at_);
    if (next == base_ + at_) return Result<bool>::success(false);
    at_ = static_cast<size_t>(next - base_);
    if (at_ > filled_) return Result<bool>::success(false);
  }
}

}  // namespace holdfast::replica
