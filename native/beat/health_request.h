#pragma once
#include <cstdint>
#include <span>
#include <string_view>

namespace holdfast::beat {

/**
 * Finds the end of a request to a health port, in constant memory. That is the first empty line
 * after the HTTP version, so a PROXY header needs no parsing.
 */
class HealthRequest {
 public:
  /** Returns true if these bytes complete the request, which happens only once. */
  bool take(std::span<const uint8_t> bytes) {
    if (stage_ == complete) return false;
    for (const uint8_t byte : bytes) {
      if (byte != '\r') recent_ = recent_ << 8 | byte;
      if (ends_with(" HTTP/1.")) stage_ = in_headers;
      if (stage_ != in_headers || !ends_with("\n\n")) continue;
      stage_ = complete;
      return true;
    }
    return false;
  }

 private:
  bool ends_with(std::string_view text) const {
    uint64_t recent = recent_;
    for (auto it = text.rbegin(); it != text.rend(); ++it, recent >>= 8) {
      if (static_cast<char>(recent) != *it) return false;
    }
    return true;
  }

  uint64_t recent_ = 0;  // the last bytes received, without carriage returns
  enum { before_version, in_headers, complete } stage_ = before_version;
};

}  // namespace holdfast::beat
