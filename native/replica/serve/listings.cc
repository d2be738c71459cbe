#include "replica/serve/listings.h"

#include <algorithm>
#include <vector>

#include "replica/files/orphanage.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace holdfast::replica {
namespace {

// Listings are kept within this many names, of about 100 bytes each. A few are kept whatever their
// size, because a large directory would otherwise be read again for each page.
constexpr size_t names_max = 1u << 19;
constexpr size_t always_kept = 8;
constexpr size_t spare_names = 1024;

// NFSv4 reserves the cookies up to 2. All versions of the engine must compute the same cookies.
constexpr uint64_t dot_cookie = 3;

uint64_t cookie_of(FileId directory, std::string_view name) {
  return dot_cookie + 2 + (XXH64(name.data(), name.size(), directory) >> 2);
}

}  // namespace

int Listings::get(FileId id, int directory, bool anew, std::shared_ptr<Names>& out) {
  std::list<Listing> dropped;  // freed after the lock is released
  std::unique_lock lock(mutex_);
  if (const auto known = std::ranges::find(recent_, id, &Listing::id); known != recent_.end()) {
    std::list<Listing>& to = anew ? dropped : recent_;
    to.splice(to.begin(), recent_, known);
    out = known->names;
    if (!anew) return 0;
  }
  lock.unlock();
  std::vector<std::string> names;
  if (const int error = list_names(directory, names); error != 0) return error;
  out = std::make_shared<Names>(Names{{dot_cookie, "."}, {dot_cookie + 1, ".."}});
  for (std::string& name : names) out->emplace(cookie_of(id, name), std::move(name));
  lock.lock();
  recent_.push_front({id, out, out->size() + out->size() / 4 + spare_names});
  size_t total = 0;
  for (const Listing& each : recent_) total += each.most;
  while (total > names_max && recent_.size() > always_kept) {
    total -= recent_.back().most;
    dropped.splice(dropped.begin(), recent_, std::prev(recent_.end()));
  }
  return 0;
}

void Listings::add(FileId id, std::string_view name) {
  const std::lock_guard lock(mutex_);
  const auto known = std::ranges::find(recent_, id, &Listing::id);
  if (known == recent_.end()) return;
  const uint64_t cookie = cookie_of(id, name);
  const auto [from, to] = known->names->equal_range(cookie);
  if (std::any_of(from, to, [&](const auto& each) { return each.second == name; })) return;
  known->names->emplace(cookie, name);
  if (known->names->size() > known->most) recent_.erase(known);
}

}  // namespace holdfast::replica
