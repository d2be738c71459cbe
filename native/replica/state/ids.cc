#include "replica/state/ids.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <mutex>
#include <shared_mutex>
#include <unordered_set>
#include <utility>
#include <vector>

#include "common/caller.h"
#include "common/fd.h"
#include "replica/state/disk.h"
#include "replica/state/ids_file.h"
#include "replica/state/ids_index.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

/*
 * The file has a head of 4096 bytes, followed by slots of 64 bytes in no particular order. A slot
 * with id 0 is free.
 *
 * The table is read through a private mapping, and each change is written to the file by a call
 * of its own. Stores to a shared mapping would save that call, but they cannot report an error.
 * If a page has no block yet, or gets a new one with each change (on btrfs, or in an XFS file
 * that shares its blocks), a full disk would end the process with SIGBUS, and every later process
 * as well.
 *
 * A slot is written in one call, so a killed process never leaves half of one (the page cache
 * survives it). If the machine stops, any of the pages may have been written. Each slot therefore
 * has a CRC, and counts as free if that is wrong. The indexes of ids and handles exist only in
 * memory.
 */
namespace holdfast::replica {
namespace {

using namespace ids_file;

constexpr size_t least_growth = 1u << 14;  // in slots: 1 MiB
constexpr size_t most_slots = 1u << 30;
constexpr uint64_t counter_bits = 40;
constexpr uint64_t counter_mask = (uint64_t{1} << counter_bits) - 1;
// Counters are reserved in lots of this size, with one durable write of the head for each lot. The
// next lot is reserved when half of the last one is left, so there is time to try again.
constexpr uint64_t lot = 1u << 16;
constexpr uint64_t try_each = 1u << 10;

struct Slot {
  std::atomic<uint64_t> id;
  uint32_t crc;  // of the id and all fields after this one
  int32_t handle_type;
  uint8_t handle_size;
  uint8_t kind;  // S_IFMT bits >> 12
  uint8_t volume;
  std::atomic<uint8_t> flags;   // not in the CRC, because it changes in place
  std::atomic<uint32_t> opens;  // not in the CRC either
  uint8_t bytes[max_handle];
};
static_assert(sizeof(Slot) == slot_size && std::atomic<uint64_t>::is_always_lock_free);

uint32_t slot_crc(uint64_t id, const Slot& slot) {
  const uint8_t plain[3] = {slot.handle_size, slot.kind, slot.volume};
  uint32_t crc = crc32c(0, &id, sizeof id);
  crc = crc32c(crc, &slot.handle_type, sizeof slot.handle_type);
  crc = crc32c(crc, plain, sizeof plain);
  return crc32c(crc, slot.bytes, sizeof slot.bytes);
}

uint32_t id_hash(uint64_t id) {
  return static_cast<uint32_t>((id * 0x9e3779b97f4a7c15ull) >> 32);
}

uint32_t handle_hash(uint8_t volume, int32_t type, const uint8_t* bytes, size_t size) {
  const uint64_t seed = (static_cast<uint64_t>(static_cast<uint32_t>(type)) << 8) | volume;
  return static_cast<uint32_t>(XXH3_64bits_withSeed(bytes, size, seed));
}

}  // namespace

struct Ids::Impl {
  mutable std::shared_mutex mutex;
  Fd fd;
  uint8_t* map = nullptr;
  size_t mapped = 0;
  size_t slots = 0;
  size_t top = 0;  // slots from here on have never been used
  std::vector<uint32_t> free;
  Index by_id;
  Index by_handle;
  uint64_t count = 0;
  std::mutex counter_mutex;
  std::mutex unsaved_mutex;
  uint64_t next = max_root + 1;
  uint64_t limit = 0;
  std::vector<uint32_t> unsaved;  // slots that could not be written; `sync` tries again
  std::mutex in_use_mutex;
  // Slots that are open or have no name. A takeover clears them without reading the whole table.
  std::unordered_set<uint32_t> in_use;

  ~Impl() {
    if (map != nullptr) munmap(map, mapped);
  }
  TableHead& head() const { return *reinterpret_cast<TableHead*>(map); }
  Slot& slot(size_t at) const { return reinterpret_cast<Slot*>(map + head_size)[at]; }
  static uint64_t id_of(const Slot& slot) { return slot.id.load(std::memory_order_relaxed); }

  int64_t find_id(uint64_t id) const {
    return by_id.find(id_hash(id), [&](uint32_t at) { return id_of(slot(at)) == id; });
  }
  uint32_t hash_of(const Slot& entry) const {
    return handle_hash(entry.volume, entry.handle_type, entry.bytes, entry.handle_size);
  }
  /** Updates `in_use` after a slot has changed. */
  void note_use(uint32_t at) {
    const std::lock_guard lock(in_use_mutex);
    const Slot& entry = slot(at);
    const bool is_held = entry.opens != 0 || (entry.flags & (id_unlinked | id_nameless)) != 0;
    if (id_of(entry) != 0 && is_held) {
      in_use.insert(at);
    } else if (!in_use.empty()) {
      in_use.erase(at);
    }
  }
  void index(uint32_t at) {
    note_use(at);
    by_id.add(id_hash(id_of(slot(at))), at);
    by_handle.add(hash_of(slot(at)), at);
    count++;
  }
  void release(uint32_t at) {
    Slot& entry = slot(at);
    by_id.remove(id_hash(id_of(entry)), at);
    by_handle.remove(hash_of(entry), at);
    entry.id.store(0, std::memory_order_release);
    save(at);
    free.push_back(at);
    count--;
  }
  int write_slot(uint32_t at, const Slot& from) const {
    const uint64_t offset = head_size + at * sizeof(Slot);
    const auto* bytes = reinterpret_cast<const uint8_t*>(&from);
    const int error = write_at(fd.get(), bytes, sizeof(Slot), offset);
    if (error != ENOSPC && error != EDQUOT) return error;
    const AsEngine own;
    return write_at(fd.get(), bytes, sizeof(Slot), offset);
  }
  /**
   * Writes the current contents of a slot to the file, or leaves that to `sync` if it fails. Any
   * lock on the table is enough: the kernel copies the slot while it keeps other writers of the
   * file out, so the last write has the latest contents.
   */
  void save(uint32_t at) {
    note_use(at);
    if (write_slot(at, slot(at)) == 0) return;
    const std::lock_guard lock(unsaved_mutex);
    unsaved.push_back(at);
  }
  bool is_open_at(const std::string& path) const;
  void close();
  int map_file(size_t size);
  int grow();
  int take(uint32_t& at);
  int load();
  int raise_limit();
  int save_rest();
  IdEntry entry_of(const Slot& from) const;
};

/** Returns true if `path` is still the file that is mapped, and has the same counters. */
bool Ids::Impl::is_open_at(const std::string& path) const {
  struct stat there, own;
  TableHead now;
  return map != nullptr && stat(path.c_str(), &there) == 0 && fstat(fd.get(), &own) == 0 &&
         there.st_dev == own.st_dev && there.st_ino == own.st_ino &&
         pread(fd.get(), &now, sizeof now, 0) == sizeof now &&
         std::memcmp(&now, map, sizeof now) == 0;
}

void Ids::Impl::close() {
  if (map == nullptr) return;
  munmap(map, mapped);
  map = nullptr;
  mapped = slots = top = count = limit = 0;
  by_id.clear(0);
  by_handle.clear(0);
  free.clear();
  unsaved.clear();
  in_use.clear();
}

int Ids::Impl::map_file(size_t size) {
  void* at = map == nullptr ? mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE, fd.get(), 0)
                            : mremap(map, mapped, size, MREMAP_MAYMOVE);
  if (at == MAP_FAILED) return errno;
  map = static_cast<uint8_t*>(at);
  mapped = size;
  slots = (size - head_size) / sizeof(Slot);
  return 0;
}

/**
 * Adds a quarter more slots. Their space is allocated, so that a full disk is noticed here and not
 * at some later slot.
 */
int Ids::Impl::grow() {
  const size_t more = std::max(least_growth, slots / 4);
  if (slots + more > most_slots) return ENOSPC;
  const size_t size = (head_size + (slots + more) * sizeof(Slot) + 4095) & ~size_t{4095};
  const AsEngine own;
  const int error =
      posix_fallocate(fd.get(), static_cast<off_t>(mapped), static_cast<off_t>(size - mapped));
  if (error != 0) return ENOSPC;
  return map_file(size) == 0 ? 0 : ENOSPC;
}

int Ids::Impl::take(uint32_t& at) {
  if (!free.empty()) {
    at = free.back();
    free.pop_back();
    return 0;
  }
  if (top == slots) {
    if (const int error = grow(); error != 0) return error;
  }
  at = static_cast<uint32_t>(top++);
  return 0;
}

int Ids::Impl::load() {
  const TableHead& found = head();
  if (found.magic != table_magic || found.version != table_version ||
      found.slot_size != sizeof(Slot) || found.crc != crc32c(0, &found, offsetof(TableHead, crc))) {
    return EBADMSG;
  }
  for (const Limit& each : found.limits) {
    if (each.crc == limit_crc(each.end)) limit = std::max(limit, each.end);
  }
  if (limit == 0) return EBADMSG;
  next = limit;  // counters below it may have been given out
  madvise(map, mapped, MADV_WILLNEED);
  for (size_t at = 0; at < slots; at++) {
    if (id_of(slot(at)) != 0) top = at + 1;
  }
  by_id.clear(top);
  by_handle.clear(top);
  for (uint32_t at = 0; at < top; at++) {
    Slot& entry = slot(at);
    const uint64_t id = id_of(entry);
    const bool good = id != 0 && entry.handle_size <= max_handle &&
                      entry.crc == slot_crc(id, entry) && find_id(id) < 0;
    if (good) {
      index(at);
    } else {
      entry.id.store(0, std::memory_order_release);
      if (id != 0) save(at);  // a second slot with the same id must not outlive the first
      free.push_back(at);
    }
  }
  return 0;
}

/** Durably reserves the next lot, so that no counter is given out again if the machine stops. */
int Ids::Impl::raise_limit() {
  // Only this function changes the limits, under counter_mutex. The table may move meanwhile.
  Limit limits[2];
  {
    const std::shared_lock lock(mutex);
    std::copy(std::begin(head().limits), std::end(head().limits), limits);
  }
  // Replace the older of the two, so that a torn write leaves the other one.
  const size_t at = limits[0].end <= limits[1].end ? 0 : 1;
  const Limit raised{limit + lot, limit_crc(limit + lot), 0};
  const uint64_t offset = offsetof(TableHead, limits) + at * sizeof(Limit);
  const AsEngine own;
  const int error =
      write_at(fd.get(), reinterpret_cast<const uint8_t*>(&raised), sizeof raised, offset);
  if (error != 0) return error;
  if (fdatasync(fd.get()) != 0) return errno;
  const std::shared_lock lock(mutex);
  head().limits[at] = raised;
  limit = raised.end;
  return 0;
}

/** Writes the slots that could not be written when they changed. Returns 0 or errno. */
int Ids::Impl::save_rest() {
  const std::lock_guard lock(unsaved_mutex);
  while (!unsaved.empty()) {
    const uint32_t at = unsaved.back();
    if (const int error = write_slot(at, slot(at)); error != 0) return error;
    unsaved.pop_back();
  }
  return 0;
}

IdEntry Ids::Impl::entry_of(const Slot& from) const {
  IdEntry out;
  out.id = id_of(from);
  out.handle.type = from.handle_type;
  out.handle.size = from.handle_size;
  std::memcpy(out.handle.bytes, from.bytes, max_handle);
  out.type = static_cast<uint32_t>(from.kind) << 12;
  out.volume = from.volume;
  out.flags = from.flags.load(std::memory_order_relaxed);
  out.opens = from.opens.load(std::memory_order_relaxed);
  return out;
}

Ids::Ids() : impl_(new Impl) {}

Ids::~Ids() {
  delete impl_;
}

Result<bool> Ids::open(const std::string& path) {
  Impl& in = *impl_;
  std::unique_lock lock(in.mutex);
  if (in.is_open_at(path)) return Result<bool>::success(true);
  in.close();
  in.fd.reset(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  if (!in.fd.valid() && errno == ENOENT) {
    if (const int error = make_table(path); error != 0) {
      return Result<bool>::failure(error, "open(ids)");
    }
    in.fd.reset(::open(path.c_str(), O_RDWR | O_CLOEXEC));
  }
  struct stat attributes;
  if (!in.fd.valid() || fstat(in.fd.get(), &attributes) != 0) {
    return Result<bool>::failure(errno, "open(ids)");
  }
  // If the size is not a multiple of a page, the machine stopped while the file was growing.
  const size_t size = static_cast<size_t>(attributes.st_size) & ~size_t{4095};
  if (size <= head_size || (size - head_size) / sizeof(Slot) > most_slots) {
    return Result<bool>::failure(EBADMSG, "open(ids)");
  }
  // Allocate any holes in the file now, while an error can still be reported.
  if (const int error = posix_fallocate(in.fd.get(), 0, static_cast<off_t>(size)); error != 0) {
    return Result<bool>::failure(error, "posix_fallocate(ids)");
  }
  if (const int error = in.map_file(size); error != 0) {
    return Result<bool>::failure(error, "mmap(ids)");
  }
  if (const int error = in.load(); error != 0) {
    in.close();
    return Result<bool>::failure(error, "open(ids)");
  }
  return Result<bool>::success(true);
}

FileId Ids::allocate(uint64_t epoch) {
  Impl& in = *impl_;
  std::lock_guard lock(in.counter_mutex);
  const uint64_t left = in.limit - std::min(in.next, in.limit);
  if (left == 0 || (left <= lot / 2 && left % try_each == 0)) (void)in.raise_limit();
  if (in.next >= in.limit) return 0;
  return ((epoch & 0xffffff) << counter_bits) | (in.next++ & counter_mask);
}

int Ids::put(const IdEntry& entry) {
  if (entry.id == 0) return ENOSPC;  // no counter could be reserved
  if (entry.handle.size > max_handle) return EINVAL;
  Impl& in = *impl_;
  std::unique_lock lock(in.mutex);
  const int64_t known = in.find_id(entry.id);
  if (known >= 0) {
    Slot& old = in.slot(static_cast<size_t>(known));
    if (old.volume == entry.volume && old.handle_type == entry.handle.type &&
        old.handle_size == entry.handle.size && old.kind == (entry.type >> 12) &&
        std::memcmp(old.bytes, entry.handle.bytes, entry.handle.size) == 0) {
      old.flags.store(entry.flags, std::memory_order_relaxed);
      old.opens.store(entry.opens, std::memory_order_relaxed);
      in.save(static_cast<uint32_t>(known));
      return 0;
    }
  }
  uint32_t at = 0;
  if (const int error = in.take(at); error != 0) return error;
  Slot made{};
  made.handle_type = entry.handle.type;
  made.handle_size = static_cast<uint8_t>(entry.handle.size);
  made.kind = static_cast<uint8_t>(entry.type >> 12);
  made.volume = entry.volume;
  made.flags.store(entry.flags, std::memory_order_relaxed);
  made.opens.store(entry.opens, std::memory_order_relaxed);
  std::memcpy(made.bytes, entry.handle.bytes, entry.handle.size);
  made.crc = slot_crc(entry.id, made);
  made.id.store(entry.id, std::memory_order_relaxed);
  if (const int error = in.write_slot(at, made); error != 0) {
    in.free.push_back(at);
    return error;
  }
  std::memcpy(static_cast<void*>(&in.slot(at)), static_cast<const void*>(&made), sizeof made);
  // Free the old slot last: a process that is killed before that leaves at least one of the two.
  if (known >= 0) in.release(static_cast<uint32_t>(known));
  in.index(at);
  return 0;
}

bool Ids::get(FileId id, IdEntry& out) const {
  std::shared_lock lock(impl_->mutex);
  const int64_t at = impl_->find_id(id);
  if (at < 0) return false;
  out = impl_->entry_of(impl_->slot(static_cast<size_t>(at)));
  return true;
}

FileId Ids::find(uint8_t volume, const Handle& handle) const {
  if (handle.size > max_handle) return 0;
  std::shared_lock lock(impl_->mutex);
  const auto same = [&](uint32_t at) {
    const Slot& slot = impl_->slot(at);
    return slot.volume == volume && slot.handle_type == handle.type &&
           slot.handle_size == handle.size &&
           std::memcmp(slot.bytes, handle.bytes, handle.size) == 0;
  };
  const uint32_t hash = handle_hash(volume, handle.type, handle.bytes, handle.size);
  const int64_t at = impl_->by_handle.find(hash, same);
  return at < 0 ? 0 : Impl::id_of(impl_->slot(static_cast<size_t>(at)));
}

void Ids::erase(FileId id) {
  std::unique_lock lock(impl_->mutex);
  const int64_t at = impl_->find_id(id);
  if (at >= 0) impl_->release(static_cast<uint32_t>(at));
}

void Ids::set_flags(FileId id, uint8_t set, uint8_t clear) {
  std::unique_lock lock(impl_->mutex);
  const int64_t at = impl_->find_id(id);
  if (at < 0) return;
  std::atomic<uint8_t>& flags = impl_->slot(static_cast<size_t>(at)).flags;
  const int was = flags.load(std::memory_order_relaxed);
  const int now = (was | set) & ~clear;
  if (now == was) return;
  flags.store(static_cast<uint8_t>(now), std::memory_order_relaxed);
  impl_->save(static_cast<uint32_t>(at));
}

uint32_t Ids::add_opens(FileId id, int delta) {
  std::shared_lock lock(impl_->mutex);
  const int64_t at = impl_->find_id(id);
  if (at < 0) return 0;
  const auto change = static_cast<uint32_t>(delta);
  const uint32_t opens = impl_->slot(static_cast<size_t>(at)).opens.fetch_add(change) + change;
  impl_->save(static_cast<uint32_t>(at));
  return opens;
}

uint64_t Ids::count() const {
  std::shared_lock lock(impl_->mutex);
  return impl_->count;
}

uint64_t Ids::for_each(bool (*each)(void* context, const IdEntry& entry), void* context,
                       uint64_t from) const {
  constexpr size_t batch = 256;
  std::vector<std::pair<uint64_t, IdEntry>> some;
  some.reserve(batch);
  for (;; from += batch) {
    some.clear();
    {
      std::shared_lock lock(impl_->mutex);
      if (from >= impl_->top) return from;
      for (size_t at = from; at < std::min(from + batch, impl_->top); at++) {
        const Slot& slot = impl_->slot(at);
        if (Impl::id_of(slot) != 0) some.emplace_back(at, impl_->entry_of(slot));
      }
    }
    for (const auto& [at, entry] : some) {
      if (!each(context, entry)) return at + 1;
    }
  }
}

std::vector<IdEntry> Ids::without_name() const {
  const std::shared_lock lock(impl_->mutex);
  const std::lock_guard in_use_lock(impl_->in_use_mutex);
  std::vector<IdEntry> found;
  for (const uint32_t at : impl_->in_use) {
    const IdEntry entry = impl_->entry_of(impl_->slot(at));
    if ((entry.flags & (id_unlinked | id_nameless)) != 0) found.push_back(entry);
  }
  return found;
}

void Ids::forget_opens() {
  std::unique_lock lock(impl_->mutex);
  for (const uint32_t at : std::exchange(impl_->in_use, {})) {
    Slot& slot = impl_->slot(at);
    slot.opens.store(0, std::memory_order_relaxed);
    if ((slot.flags.load(std::memory_order_relaxed) & id_unlinked) != 0) {
      impl_->release(at);
    } else {
      impl_->save(at);
    }
  }
}

int Ids::sync() {
  std::shared_lock lock(impl_->mutex);
  if (const int error = impl_->save_rest(); error != 0) return error;
  return fdatasync(impl_->fd.get()) == 0 ? 0 : errno;
}

}  // namespace holdfast::replica
