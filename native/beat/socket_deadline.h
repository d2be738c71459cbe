#pragma once
#include <cstdint>

#include "common/fd.h"

namespace holdfast::beat {

/**
 * A socket filter that drops every packet after a deadline. Without it, the kernel would complete
 * handshakes for a frozen process, and a balancer that only connects would take that for health.
 * Where BPF is not permitted, it does nothing.
 */
class SocketDeadline {
 public:
  void attach(int socket);
  bool is_attached() const { return map_.valid(); }
  /** `until` is a boot time. */
  void set(int64_t until);

 private:
  Fd map_;
};

}  // namespace holdfast::beat
