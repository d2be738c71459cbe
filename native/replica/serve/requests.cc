#include "replica/serve/requests.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <set>
#include <utility>

namespace holdfast::replica {
namespace {

constexpr uint64_t requests_magic = 0x3130'5152'5346'4448;  // "HDFSRQ01"
/** The smallest page. The layout is the same on kernels with larger ones. */
constexpr size_t page = 4096;
constexpr uint32_t waiting_slots = 16384;
constexpr size_t kept_align = 64;
constexpr size_t kept_area = size_t{64} << 20;
/** If the kept requests took more than this, their pages are released when none is left. */
constexpr size_t kept_pages = size_t{4} << 20;
/**
 * A request begins at this offset in its buffer, so that the data of a WRITE, which follows two
 * headers, begins on a page boundary.
 */
constexpr size_t lead = page - sizeof(fuse_in_header) - sizeof(fuse_write_in);
constexpr size_t buffer_bytes = (lead + call_bytes + page - 1) / page * page;

fuse_in_header head_of(const uint8_t* request) {
  fuse_in_header head;
  std::memcpy(&head, request, sizeof head);
  return head;
}

void forget(uint8_t* request) {
  std::memset(request, 0, sizeof(fuse_in_header));
}

}  // namespace

struct Requests::Head {
  uint64_t magic;
  uint32_t threads;
  std::atomic<uint32_t> waiting_used;  // slots from here on were never used
  std::atomic<uint64_t> kept_end;      // cursors, as in a ring: place = cursor % kept_area
  std::atomic<uint64_t> kept_begin;
};

struct Requests::KeptHead {
  uint64_t size;  // 0 = the rest of this lap is empty
  uint32_t volume;
  uint32_t is_over;

  uint64_t whole() const { return whole(size); }
  static uint64_t whole(uint64_t size) {
    return (sizeof(KeptHead) + size + kept_align - 1) / kept_align * kept_align;
  }
};

Result<Fd> Requests::make() {
  Fd fd(memfd_create("holdfast-requests", MFD_CLOEXEC));
  if (!fd.valid()) return Result<Fd>::failure(errno, "memfd_create");
  return Result<Fd>::success(std::move(fd));
}

Requests::Requests(int memory, unsigned threads) : threads_(threads) {
  static_assert(sizeof(Head) <= page && sizeof(KeptHead) <= kept_align);
  static_assert(kept_area % kept_align == 0 && kept_area % page == 0);
  constexpr size_t before = page + waiting_slots * sizeof(Waiting) + kept_area;
  // Only pages that are used take up memory.
  const size_t size = before + max_root * threads * buffer_bytes;
  fd_ = memory < 0 ? std::move(make().value) : Fd(fcntl(memory, F_DUPFD_CLOEXEC, 16));
  if (!fd_.valid() || ftruncate(fd_.get(), static_cast<off_t>(size)) != 0) {
    error_ = errno;
    return;
  }
  void* at = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd_.get(), 0);
  if (at == MAP_FAILED) {
    error_ = errno;
    return;
  }
  size_ = size;
  memory_ = static_cast<uint8_t*>(at);
  head_ = reinterpret_cast<Head*>(memory_);
  waiting_ = reinterpret_cast<Waiting*>(memory_ + page);
  kept_ = memory_ + page + waiting_slots * sizeof(Waiting);
  buffers_ = memory_ + before;
  inherited_ = head_->magic == requests_magic && head_->threads == threads;
  if (!inherited_) error_ = clear();
}

Requests::~Requests() {
  if (memory_ != nullptr) munmap(memory_, size_);
}

/** Releases pages. madvise(2) cannot do this if the memory is locked. */
int Requests::give_back(const uint8_t* from, size_t size) const {
  constexpr int how = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
  return fallocate(fd_.get(), how, from - memory_, static_cast<off_t>(size)) == 0 ? 0 : errno;
}

int Requests::clear() {
  // Sets everything to zero, as in a new memfd.
  if (const int error = give_back(memory_, size_); error != 0) return error;
  head_->threads = threads_;
  head_->magic = requests_magic;
  free_.clear();
  for (uint32_t i = waiting_slots; i > 0; i--) free_.push_back(i - 1);
  left_waiting_.clear();
  left_kept_.clear();
  return 0;
}

void Requests::inherit(size_t volumes, const std::function<bool(uint8_t, uint64_t)>& awaits) {
  std::set<std::pair<uint8_t, uint64_t>> taken;
  const auto is_ours = [&](uint8_t volume, uint64_t unique) {
    return unique != 0 && !taken.contains({volume, unique}) && awaits(volume, unique) &&
           taken.emplace(volume, unique).second;
  };
  free_.clear();
  left_waiting_.clear();
  // Begins with the last place, because a request that has moved on may still be in its previous
  // one.
  const uint32_t used = std::min(head_->waiting_used.load(), waiting_slots);
  for (uint32_t i = waiting_slots; i > 0; i--) {
    Waiting& waiting = waiting_[i - 1];
    if (i <= used && waiting.kind.load() != Waiting::none) {
      if (is_ours(static_cast<uint8_t>(waiting.volume), waiting.unique)) {
        left_waiting_.push_back(&waiting);
        continue;
      }
      waiting.kind.store(Waiting::none);
    }
    free_.push_back(i - 1);
  }
  inherit_kept(is_ours);
  for (size_t volume = 0; volume < volumes; volume++) {
    for (unsigned thread = 0; thread < threads_; thread++) {
      uint8_t* request = buffer(static_cast<uint8_t>(volume), thread);
      if (!is_ours(static_cast<uint8_t>(volume), head_of(request).unique)) forget(request);
    }
  }
}

void Requests::inherit_kept(const std::function<bool(uint8_t, uint64_t)>& is_ours) {
  left_kept_.clear();
  // If a process was killed between the two stores at the end of `forget_old`, no request was left.
  const uint64_t end = std::max(head_->kept_end.load(), head_->kept_begin.load());
  head_->kept_end.store(end);
  for (uint64_t at = head_->kept_begin.load(); at < end;) {
    auto* one = reinterpret_cast<KeptHead*>(kept_ + at % kept_area);
    if (one->size == 0) {
      at += kept_area - at % kept_area;
      continue;
    }
    const auto* bytes = reinterpret_cast<const uint8_t*>(one + 1);
    const auto volume = static_cast<uint8_t>(one->volume);
    if (one->is_over == 0 && is_ours(volume, head_of(bytes).unique)) {
      left_kept_.push_back({bytes, one->size, volume, at});
    } else {
      one->is_over = 1;
    }
    at += one->whole();
  }
  forget_old();
}

uint8_t* Requests::buffer(uint8_t volume, unsigned thread) const {
  return buffers_ + (size_t{volume} * threads_ + thread) * buffer_bytes + lead;
}

void Requests::touch(uint8_t* buffer) {
  // madvise(2) insists on the start of one of the kernel's pages.
  const size_t before = reinterpret_cast<uintptr_t>(buffer) % static_cast<size_t>(getpagesize());
  // One call is much cheaper than a fault for each page, but kernels before 5.14 do not know it.
  if (madvise(buffer - before, before + call_bytes, MADV_POPULATE_WRITE) == 0) return;
  const auto touch_at = [](uint8_t* at) { __atomic_fetch_or(at, 0, __ATOMIC_RELAXED); };
  for (size_t at = 0; at < call_bytes; at += page) touch_at(buffer + at);
  touch_at(buffer + call_bytes - 1);
}

size_t Requests::left_in(const uint8_t* buffer) const {
  const fuse_in_header head = head_of(buffer);
  return head.unique == 0 ? 0 : std::min<size_t>(head.len, call_bytes);
}

Waiting* Requests::next_left(uint8_t volume) {
  const std::lock_guard lock(mutex_);
  const auto found = std::find_if(left_waiting_.begin(), left_waiting_.end(),
                                  [&](const Waiting* one) { return one->volume == volume; });
  if (found == left_waiting_.end()) return nullptr;
  Waiting* out = *found;
  left_waiting_.erase(found);
  return out;
}

Waiting* Requests::wait(Waiting::Kind kind, uint8_t volume, uint64_t unique, Lsn lsn, FileId file,
                        const void* reply, size_t size) {
  if (size > sizeof Waiting::reply) abort();  // answers to changes are small (linux/fuse.h)
  uint32_t at = 0;
  {
    std::unique_lock lock(mutex_);
    freed_.wait(lock, [&] { return !free_.empty(); });
    at = free_.back();
    free_.pop_back();
    if (at >= head_->waiting_used.load()) head_->waiting_used.store(at + 1);
  }
  Waiting& out = waiting_[at];
  out.volume = volume;
  out.unique = unique;
  out.lsn = lsn;
  out.file = file;
  out.reply_size = static_cast<uint32_t>(size);
  out.error.store(0);
  if (size > 0) std::memcpy(out.reply, reply, size);
  out.kind.store(kind, std::memory_order_release);
  return &out;
}

void Requests::answered(Waiting* waiting) {
  waiting->kind.store(Waiting::none, std::memory_order_release);
  const std::lock_guard lock(mutex_);
  free_.push_back(static_cast<uint32_t>(waiting - waiting_));
  freed_.notify_one();
}

bool Requests::keep(uint8_t volume, const uint8_t* bytes, size_t size, Kept& out) {
  const std::lock_guard lock(kept_mutex_);
  uint64_t at = head_->kept_end.load();
  const uint64_t whole = KeptHead::whole(size);
  const uint64_t rest = kept_area - at % kept_area;
  const uint64_t skipped = rest < whole ? rest : 0;
  if (at + skipped + whole - head_->kept_begin.load() > kept_area) return false;
  if (skipped > 0) std::memset(kept_ + at % kept_area, 0, sizeof(KeptHead));
  at += skipped;
  uint8_t* place = kept_ + at % kept_area;
  const KeptHead one{size, volume, 0};
  std::memcpy(place, &one, sizeof one);
  std::memcpy(place + sizeof one, bytes, size);
  out = {place + sizeof one, size, volume, at};
  // The request counts from here on.
  head_->kept_end.store(at + whole, std::memory_order_release);
  return true;
}

void Requests::over(const Kept& kept) {
  const std::lock_guard lock(kept_mutex_);
  reinterpret_cast<KeptHead*>(kept_ + kept.at % kept_area)->is_over = 1;
  forget_old();
}

/** Frees the memory before the oldest request that is not over. */
void Requests::forget_old() {
  const uint64_t end = head_->kept_end.load();
  uint64_t at = head_->kept_begin.load();
  while (at < end) {
    const auto* one = reinterpret_cast<const KeptHead*>(kept_ + at % kept_area);
    if (one->size != 0 && one->is_over == 0) break;
    at += one->size == 0 ? kept_area - at % kept_area : one->whole();
  }
  head_->kept_begin.store(at, std::memory_order_release);
  const uint64_t used = at % kept_area;
  if (at < end || used == 0) return;
  // No request is left. The next one begins a new lap, where the pages are already in memory.
  head_->kept_begin.store(at + kept_area - used);
  head_->kept_end.store(at + kept_area - used);
  if (used > kept_pages) (void)give_back(kept_, kept_area);
}

}  // namespace holdfast::replica
