#pragma once
#include <array>
#include <mutex>
#include <optional>

#include "common/invariant.h"
#include "replica/wire/frames.h"
#include "replica/wire/record.h"

namespace holdfast::replica {

/** The free space that the peer last reported for each directory. Any thread may use this. */
class PeerSpace {
 public:
  void set(const SpaceBody& space) {
    INVARIANT(space.volume < max_root);  // the link has checked the frame
    const std::lock_guard lock(mutex_);
    volumes_[space.volume] = space;
  }
  std::optional<SpaceBody> of(uint32_t volume) const {
    const std::lock_guard lock(mutex_);
    return volume < max_root ? volumes_[volume] : std::nullopt;
  }

 private:
  mutable std::mutex mutex_;  // guards volumes_; no other lock is taken while it is held
  std::array<std::optional<SpaceBody>, max_root> volumes_;
};

}  // namespace holdfast::replica
