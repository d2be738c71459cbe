#pragma once
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <span>
#include <vector>

/** What all fuzzers share. */
namespace holdfast::fuzzing {

/** Aborts the process if a condition that must hold does not. */
inline void must(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "does not hold: %s\n", what);
  std::abort();
}

/** Reads the input from the front. Returns zeros once it is used up. */
class Input {
 public:
  Input(const uint8_t* data, size_t size) : left_(data, size) {}
  bool empty() const { return left_.empty(); }
  template <typename T>
  T take() {
    T value{};
    const size_t size = std::min(sizeof value, left_.size());
    if (size > 0) std::memcpy(&value, left_.data(), size);
    left_ = left_.subspan(size);
    return value;
  }
  std::span<const uint8_t> bytes(size_t most) {
    const auto taken = left_.first(std::min(most, left_.size()));
    left_ = left_.subspan(taken.size());
    return taken;
  }

 private:
  std::span<const uint8_t> left_;
};

/** Overwrites up to seven bytes, as the input says. An input of zeros changes nothing. */
inline void damage(std::span<uint8_t> bytes, Input& input) {
  for (int edits = input.take<uint8_t>() % 8; edits > 0; edits--) {
    const size_t at = input.take<uint16_t>() % bytes.size();
    bytes[at] = input.take<uint8_t>();
  }
}

}  // namespace holdfast::fuzzing
