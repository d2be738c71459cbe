#include "replica/state/watermark_file.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <utility>

#include "common/clock.h"
#include "replica/state/disk.h"

namespace holdfast::replica {
namespace {

constexpr uint64_t magic = 0x3130'4d54'5746'4448;  // "HDFWTM01"
// Within these limits, a pause is 50 times as long as the save before it, to spare a slow disk.
constexpr int64_t pause_factor = 50;
constexpr int64_t shortest_pause_ns = 100 * ns_per_ms;
constexpr int64_t longest_pause_ns = 250 * ns_per_ms;
// Pauses are left out up to this total, so that occasional changes are saved at once.
constexpr int64_t burst_ns = 5 * ns_per_s;

struct Sector {
  uint64_t magic = 0;
  uint64_t crc = 0;  // CRC-32C of the watermarks
  Watermarks watermarks;
};
static_assert(sizeof(Sector) <= 512);

std::string path_of(const std::string& folder) {
  return folder + "/watermarks";
}

uint32_t crc_of(const Watermarks& watermarks) {
  return crc32c(0, &watermarks, sizeof watermarks);
}

}  // namespace

WatermarkFile::WatermarkFile(const std::string& folder, Events& events, bool paced)
    : path_(path_of(folder)),
      events_(events),
      paced_(paced),
      // The file is created now, while there is room. If that fails, each save tries again.
      fd_(open_durable(path_, disk_block, nullptr).value.fd),
      latest_(read(folder)),
      saved_(latest_),
      thread_([this] { run(); }) {}

WatermarkFile::~WatermarkFile() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  thread_.join();
  flush();
}

int WatermarkFile::remove(const std::string& folder) {
  return unlink(path_of(folder).c_str()) == 0 || errno == ENOENT ? 0 : errno;
}

Watermarks WatermarkFile::read(const std::string& folder) {
  const Fd fd(open(path_of(folder).c_str(), O_RDONLY | O_CLOEXEC));
  Sector sector;
  const bool intact = fd.valid() && ::read(fd.get(), &sector, sizeof sector) == sizeof sector &&
                      sector.magic == magic && sector.crc == crc_of(sector.watermarks);
  return intact ? sector.watermarks : Watermarks();
}

Watermarks WatermarkFile::latest() const {
  const std::lock_guard lock(mutex_);
  return latest_;
}

Watermarks WatermarkFile::saved() const {
  const std::lock_guard lock(mutex_);
  return saved_;
}

void WatermarkFile::subscribe(int bell) {
  const std::lock_guard lock(mutex_);
  bells_.emplace_back(fcntl(bell, F_DUPFD_CLOEXEC, 0));
}

template <typename Change>
void WatermarkFile::update(Change change) {
  const std::lock_guard lock(mutex_);
  change();
  if (idle_) changed_.notify_one();
}

void WatermarkFile::promote(Position at) {
  update([&] { latest_.promoted = std::max(latest_.promoted, at); });
  flush();
}

void WatermarkFile::acknowledge(const Watermark& copy, bool shared) {
  update([&] {
    Watermark* slot = std::ranges::find(latest_.sent, copy.node, &Watermark::node);
    if (slot == std::end(latest_.sent)) {
      slot = std::ranges::min_element(latest_.sent, {}, &Watermark::at);
      *slot = copy;
    }
    slot->at = std::max(slot->at, copy.at);
    if (!shared) return;
    latest_.shared = std::max(latest_.shared, copy.at);
    latest_.conflict = 0;
  });
}

void WatermarkFile::receive(const Watermark& primary, Position shared) {
  update([&] {
    latest_.received = primary;
    latest_.shared = std::max(latest_.shared, shared);
    latest_.conflict = 0;
  });
}

void WatermarkFile::refuse(uint64_t epoch) {
  update([&] {
    if (latest_.conflict == 0) latest_.conflict = epoch;
  });
}

void WatermarkFile::forget_others() {
  update([&] {
    latest_.received = {};
    latest_.shared = {};
    latest_.conflict = 0;
  });
}

int WatermarkFile::write(const Watermarks& watermarks) {
  if (!fd_.valid()) {
    Result<DurableFile> file = open_durable(path_, disk_block, nullptr);
    if (!file.ok()) return file.error;
    fd_ = std::move(file.value.fd);
  }
  const Sector sector{magic, crc_of(watermarks), watermarks};
  const AlignedBuffer block(disk_block);
  std::memcpy(block.data(), &sector, sizeof sector);
  return write_at(fd_.get(), block.data(), disk_block, 0);
}

void WatermarkFile::flush() {
  const std::lock_guard writing(write_mutex_);
  const Watermarks next = latest();
  if (next == saved()) return;
  const int error = write(next);
  const bool failed_before = std::exchange(failing_, error != 0);
  if (error != 0) {
    if (!failed_before) events_.warning("the watermarks cannot be saved", error);
    return;
  }
  const std::lock_guard lock(mutex_);
  saved_ = next;
  version_++;
  for (const Fd& bell : bells_) eventfd_write(bell.get(), 1);
}

void WatermarkFile::run() {
  pthread_setname_np(pthread_self(), "hf-watermarks");
  std::unique_lock lock(mutex_);
  int64_t due_ns = 0;  // when the next save would be due if no pause had been left out
  for (;;) {
    idle_ = true;
    changed_.wait(lock, [this] { return stopping_ || latest_ != saved_; });
    idle_ = false;
    if (stopping_) return;
    const uint64_t before = version();
    const int64_t began = boot_ns();
    lock.unlock();
    flush();
    lock.lock();
    if (!paced_ && version() != before) continue;
    const int64_t now = boot_ns();
    due_ns = std::max(due_ns, now) +
             std::clamp((now - began) * pause_factor, shortest_pause_ns, longest_pause_ns);
    const std::chrono::nanoseconds pause(std::max<int64_t>(due_ns - burst_ns - now, 0));
    changed_.wait_for(lock, pause, [this] { return stopping_; });
  }
}

}  // namespace holdfast::replica
