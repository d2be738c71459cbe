#pragma once
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "observer/abi.h"

struct bpf_object;
struct ring_buffer;

namespace holdfast::observer {

struct Access {
  std::string unit;
  uint32_t device;
  /** The path from the root of the file system. */
  std::string path;
  /** The path as the process has named it, or nothing. */
  std::string given;
  bool is_write;
};

/** The observer's program in the kernel. It stays there until this process ends. */
class Hook {
 public:
  explicit Hook(std::function<void(const Access&)> on_access) : on_access_(std::move(on_access)) {}

  /** Attaches one program of the object file. Returns an errno. */
  int attach(const char* file, const char* program, uint64_t root_cgroup);
  /** Sets the stems of the observed units, and has all files reported anew. Returns an errno. */
  int observe(const std::set<__u64>& stems);
  /** Delivers the events that wait. Returns false if some were lost since the last call. */
  bool drain();
  /** It becomes readable when many events wait. */
  int fd() const;

 private:
  static int deliver(void* self, void* data, size_t size);

  std::function<void(const Access&)> on_access_;
  bpf_object* object_ = nullptr;
  ring_buffer* ring_ = nullptr;
  volatile observer_state* state_ = nullptr;
  std::set<__u64> stems_;
  uint64_t lost_ = 0;
};

}  // namespace holdfast::observer
