#include "replica/serve/rewrites.h"

#include <algorithm>
#include <cstring>

namespace holdfast::replica {
namespace {

/** Bytes that are compared at once. */
constexpr size_t grain = 64;

/** Removes from both ends of `write` what equals `old`, which begins at the same offset. */
Written without(Written write, std::span<const uint8_t> old) {
  const auto is_same = [&](size_t at) {
    return at + grain <= old.size() && std::memcmp(&old[at], &write.data[at], grain) == 0;
  };
  size_t from = 0;
  size_t to = write.data.size();
  while (from + grain < to && is_same(from)) from += grain;
  while (from + grain < to && is_same(to - grain)) to -= grain;
  return {write.offset + from, write.data.subspan(from, to - from)};
}

}  // namespace

Written Rewrites::shorten(FileId id, Written write, uint64_t before) {
  Last& last = lasts_[id % lasts_.size()];
  const std::lock_guard lock(last.mutex);
  // Any other change to the file, such as a truncation, may have replaced the remembered bytes.
  const bool is_rewrite =
      last.id == id && last.change == before && write.offset >= last.from && write.offset < last.to;
  Written needed = write;
  if (is_rewrite && last.to - write.offset <= last.end.size()) {
    needed = without(write, std::span(last.end).last(last.to - write.offset));
  }
  last.id = id;
  last.change = 0;
  last.from = write.offset;
  last.to = write.offset + write.data.size();
  const auto end = write.data.last(is_rewrite ? std::min(write.data.size(), most_kept) : 0);
  last.end.assign(end.begin(), end.end());
  return needed;
}

void Rewrites::logged(FileId id, uint64_t change) {
  Last& last = lasts_[id % lasts_.size()];
  const std::lock_guard lock(last.mutex);
  if (last.id == id) last.change = change;
}

}  // namespace holdfast::replica
