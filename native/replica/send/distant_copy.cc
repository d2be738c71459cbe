#include "replica/send/distant_copy.h"

#include <algorithm>
#include <cstring>

#include "common/clock.h"
#include "common/invariant.h"

namespace holdfast::replica {

void DistantCopy::restore(bool left, Lsn noted, int64_t now_ns) {
  if (left) behind_ns_.store(now_ns);
  noted_ = noted;
}

bool DistantCopy::reserve(const AppendLock&, size_t bytes, bool left) {
  if (overrun_.load()) return false;
  // The other half is for statements, so that dirty data is stated even over an overloaded line.
  if (forgives_ && ring_.used() + bytes > ring_.size() / 2) return false;
  // If the copy is away and does not follow, the oldest records are dropped and become dirty.
  if (ring_.reserve(bytes, left && !forgives_)) return true;
  overrun_.store(!forgives_);
  return false;
}

void DistantCopy::divert(const AppendLock&, Rejoining& rejoining, Kind kind, uint16_t flags,
                         FileId file, std::span<const iovec> payload) {
  INVARIANT(overrun_.load() || forgives_);
  diverted_.add();
  if (faults_ != nullptr && faults_->divert_forgets) return;
  RecordHead head{};
  head.kind = static_cast<uint16_t>(kind);
  head.flags = flags;
  head.file = file;
  head.lsn = 1;  // a placeholder: this record gets no LSN, but parse_record wants one
  size_t size = 0;
  for (const iovec& part : payload) size += part.iov_len;
  head.payload_size = static_cast<uint32_t>(size);
  head.size = static_cast<uint32_t>(record_size(size));
  scratch_.resize(head.size);
  std::memcpy(scratch_.data(), &head, sizeof head);
  size_t at = sizeof head;
  for (const iovec& part : payload) {
    if (part.iov_len > 0) std::memcpy(scratch_.data() + at, part.iov_base, part.iov_len);
    at += part.iov_len;
  }
  Record record;
  if (parse_record(scratch_, record, true) == ParseStatus::ok) {
    rejoining.touch(record);
  } else {
    rejoining.compare_all();
  }
}

void DistantCopy::end_overrun(const AppendLock&, bool forgives) {
  INVARIANT(overrun_.load());
  forgives_ = forgives;
  overrun_.store(false);
}

int64_t DistantCopy::lag_ns(Lsn durable) const {
  int64_t since = behind_ns_.load();
  if (since == 0) since = lag_.since_ns(durable);
  return since == 0 ? 0 : std::max<int64_t>(boot_ns() - since, 0);
}

void DistantCopy::fell_behind(Lsn durable) {
  if (behind_ns_.load() != 0) return;
  const int64_t oldest = lag_.since_ns(durable);
  behind_ns_.store(oldest != 0 ? oldest : boot_ns());
}

bool DistantCopy::may_note(int64_t now_ns, int64_t pause_ns) {
  if (now_ns - noted_ns_ < pause_ns) return false;
  noted_ns_ = now_ns;
  return true;
}

}  // namespace holdfast::replica
