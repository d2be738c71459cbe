#include "replica/view/index.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>

namespace holdfast::replica {

void* ViewIndex::Pages::do_allocate(size_t size, size_t) {
  void* memory = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) abort();  // as `new` does
  bytes_ += size;
  return memory;
}

void ViewIndex::Pages::do_deallocate(void* memory, size_t size, size_t) {
  munmap(memory, size);
  bytes_ -= size;
}

const ViewIndex::File* ViewIndex::file(FileId id) const {
  const auto found = files_.find(id);
  return found == files_.end() ? nullptr : &found->second;
}

std::vector<ViewIndex::Extent> ViewIndex::extents(FileId id, uint64_t from, uint64_t to,
                                                  size_t most) const {
  std::vector<Extent> out;
  auto each = extents_.upper_bound({id, from});
  if (each != extents_.begin() && std::prev(each)->first.first == id) --each;
  for (; each != extents_.end() && each->first < std::pair(id, to) && out.size() < most; ++each) {
    const uint64_t start = each->first.second, at = each->second.at;
    const uint64_t first = std::max(start, from), end = std::min(each->second.to, to);
    if (first < end) out.push_back({first, end, at == hole ? hole : at + (first - start)});
  }
  return out;
}

void ViewIndex::add_extent(FileId id, const Extent& extent) {
  const auto next = extents_.upper_bound({id, extent.from});
  if (next != extents_.begin()) {
    auto& [key, last] = *std::prev(next);
    const uint64_t continues_at = last.at == hole ? hole : last.at + (last.to - key.second);
    if (key.first == id && last.to == extent.from && continues_at == extent.at) {
      last.to = extent.to;
      return;
    }
  }
  extents_.emplace_hint(next, std::pair(id, extent.from), Rest{extent.to, extent.at});
}

const FileId* ViewIndex::name(FileId folder, std::string_view text) const {
  const auto found = names_.find(Name(folder, text));
  return found == names_.end() ? nullptr : &found->second;
}

void ViewIndex::add_name(FileId folder, std::string_view text, FileId file) {
  names_.try_emplace({folder, std::pmr::string(text, &pool_)}, file);
}

void ViewIndex::erase_name(FileId folder, std::string_view text) {
  if (const auto found = names_.find(Name(folder, text)); found != names_.end())
    names_.erase(found);
}

void ViewIndex::former_names(FileId folder, std::vector<std::string>& out) const {
  auto each = names_.lower_bound(Name(folder, ""));
  for (; each != names_.end() && each->first.first == folder; ++each)
    if (each->second != 0) out.emplace_back(each->first.second);
}

FileId ViewIndex::local_id(IdEntry entry) {
  // No epoch ever counts that far.
  entry.id = UINT64_MAX - 1 - local_ids_.size();
  std::pmr::string handle(entry.handle.bytes, entry.handle.bytes + entry.handle.size, &pool_);
  const auto [found, is_new] = local_ids_.try_emplace({entry.volume, std::move(handle)}, entry.id);
  if (is_new) local_entries_[entry.id] = entry;
  return found->second;
}

bool ViewIndex::local_entry(FileId id, IdEntry& out) const {
  const auto found = local_entries_.find(id);
  if (found != local_entries_.end()) out = found->second;
  return found != local_entries_.end();
}

}  // namespace holdfast::replica
