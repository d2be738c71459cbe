#include "replica/view/views.h"

#include <algorithm>

#include "replica/view/view.h"

namespace holdfast::replica {
namespace {

constexpr std::chrono::milliseconds takeover_time{3000}, look_each{100};

bool waits_for(const View& view, Lsn applied) {
  return view.lasts() && !view.is_pinned() && view.lsn() <= applied;
}

}  // namespace

bool Views::add(std::shared_ptr<View> view) {
  const std::lock_guard lock(mutex_);
  if (size_t(std::ranges::count_if(all_, &View::lasts)) >= max_lasting) return false;
  all_.push_back(std::move(view));
  any_ = true;
  return true;
}

void Views::release(const std::shared_ptr<View>& view) {
  auto looks = view->ended() == ViewEnd::takeover ? takeover_time / look_each : 0;
  while (looks-- > 0 && view->has_room()) {
    std::unique_lock lock(mutex_);
    if (changed_.wait_for(lock, look_each, [this] { return waiting_ > 0; })) break;
  }
  view->release();
  const std::lock_guard lock(mutex_);
  std::erase(all_, view);
  any_ = !all_.empty();
  changed_.notify_all();
}

void Views::end(ViewEnd reason) {
  const std::lock_guard lock(mutex_);
  for (const auto& view : all_) view->end(reason);
}

bool Views::free(ViewEnd reason, std::chrono::milliseconds limit) {
  std::unique_lock lock(mutex_);
  waiting_++;
  changed_.notify_all();
  const bool are_gone = changed_.wait_for(lock, limit, [&] {
    for (const auto& view : all_) view->end(reason);
    return all_.empty();
  });
  waiting_--;
  return are_gone;
}

Views::Usage Views::usage(std::optional<uint8_t> volume) const {
  const std::lock_guard lock(mutex_);
  Usage sum;
  uint64_t kept = 0;
  for (const auto& view : all_) {
    const ViewSpace space = view->space(volume);
    sum.lasting += view->lasts();
    sum.memory += view->memory();
    sum.bytes += space.spooled;
    // Several views mostly keep the same files.
    kept = std::max(kept, space.kept);
    sum.files = std::max(sum.files, space.files);
  }
  sum.bytes += kept;
  return sum;
}

bool Views::is_due(Lsn applied) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(all_, [&](const auto& view) { return waits_for(*view, applied); });
}

void Views::pin(Lsn applied) {
  const std::lock_guard lock(mutex_);
  for (const auto& view : all_)
    if (waits_for(*view, applied)) view->pin(applied);
}

void Views::before(const Record& record) {
  {
    const std::lock_guard lock(mutex_);
    saving_ = all_;
  }
  for (const auto& view : saving_) view->before(record, behind_);
  saving_.clear();
}

}  // namespace holdfast::replica
