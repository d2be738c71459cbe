#pragma once
#include <functional>
#include <string>

#include "common/member_list.h"

namespace holdfast::replica {

/**
 * Notices when the peer of an open stream leaves the member list. One thread reads the list for all
 * streams of the process, and nobody ever waits for its file I/O.
 */
class MemberWatch {
 public:
  /** `on_removed` is called on that thread, but not after the destructor. It must not block. */
  MemberWatch(const std::string& ca_file, const Certified& peer, std::function<void()> on_removed);
  ~MemberWatch();
  MemberWatch(const MemberWatch&) = delete;
  MemberWatch& operator=(const MemberWatch&) = delete;

 private:
  uint64_t id_;
};

}  // namespace holdfast::replica
