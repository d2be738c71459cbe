#include "replica/receive/intake.h"

#include <cerrno>
#include <cstring>

namespace holdfast::replica {
namespace {

// Room that must be left where a batch begins: for the batch, for the record that ends it, and for
// an incomplete record, which is moved behind the padding.
constexpr size_t batch_room = batch_bytes + max_record + 2 * journal_block;
static_assert(2 * batch_room > Feed::buffer_bytes && batch_room < Feed::buffer_bytes);

constexpr size_t block_up(size_t bytes) {
  return (bytes + journal_block - 1) & ~(journal_block - 1);
}

}  // namespace

Intake::~Intake() {
  (void)end_write();  // until then, the kernel reads from the buffer
  forget_written();
  if (buffer_ != nullptr) feed_.drop(buffer_);
}

void Intake::begin(uint64_t epoch) {
  epoch_ = epoch;
  // Records that wait to be written are kept, so the connection continues after them.
  if (waiting() == 0) tail_ = journal_.end().tail;
  cut();
}

std::span<uint8_t> Intake::room() {
  if (buffer_ == nullptr) buffer_ = feed_.take();
  const size_t end = start_ + batch_bytes + max_record;
  return {buffer_->memory.data() + fill_, end - fill_};
}

bool Intake::took(size_t bytes) {
  fill_ += bytes;
  while (parsed_ < fill_ && !sealed_) {
    const std::span<const uint8_t> rest(buffer_->memory.data() + parsed_, fill_ - parsed_);
    Record record;
    const ParseStatus status = parse_record(rest, record);
    if (status == ParseStatus::incomplete) return true;
    if (status != ParseStatus::ok || record.kind == Kind::pad || record.head.epoch > epoch_ ||
        !follows(tail_, record.head)) {
      return false;
    }
    tail_ = tail_after(record.head);
    parsed_ += record.head.size;
    if (record.kind == Kind::write && record.data.size() >= large_write) bulk_ += record.head.size;
    if (record.kind == Kind::synced) {
      sealed_ = true;
      sealed_run_ = record.synced.run;
    }
  }
  return true;
}

void Intake::cut() {
  fill_ = parsed_;
}

void Intake::clear() {
  (void)end_write();
  forget_written();
  fill_ = parsed_ = start_;
  bulk_ = 0;
  sealed_ = false;
  tail_ = journal_.end().tail;
}

int Intake::begin_write(int bell) {
  const size_t size = waiting();
  if (size == 0) return 0;
  if (block_up(size) > journal_.room()) return ENOSPC;
  // An incomplete record after the batch makes room for the padding.
  const size_t part = fill_ - parsed_;
  const size_t next = block_up(parsed_);
  uint8_t* bytes = buffer_->memory.data();
  if (part > 0) std::memmove(bytes + next, bytes + parsed_, part);
  written_ = {buffer_, start_, size, journal_.end()};
  const int error = journal_.begin_write(bytes + start_, size, tail_, bell);
  sealed_ = false;
  bulk_ = 0;
  start_ = parsed_ = next;
  fill_ = next + part;
  if (start_ + batch_room <= Feed::buffer_bytes) return error;
  buffer_ = feed_.take();
  std::memcpy(buffer_->memory.data(), bytes + start_, part);
  start_ = parsed_ = 0;
  fill_ = part;
  return error;
}

void Intake::pass_on() {
  if (written_.buffer == nullptr) return;
  feed_.add(written_.buffer, written_.offset, written_.size, written_.from, journal_.end());
  forget_written();
}

bool Intake::bypass() {
  const size_t size = waiting();
  if (block_up(size) > journal_.room()) return false;
  uint8_t* bytes = buffer_->memory.data();
  const JournalPoint from = journal_.end();
  journal_.skip(size, tail_);
  feed_.add_unwritten({bytes + start_, size}, from, journal_.end());
  std::memmove(bytes + start_, bytes + parsed_, fill_ - parsed_);
  fill_ -= size;
  parsed_ = start_;
  bulk_ = 0;
  return true;
}

void Intake::forget_written() {
  if (written_.buffer != nullptr && written_.buffer != buffer_) feed_.drop(written_.buffer);
  written_ = {};
}

}  // namespace holdfast::replica
