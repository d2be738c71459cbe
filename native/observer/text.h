#pragma once
#include <unistd.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace holdfast::observer {

/** A separator at the end begins no further part. */
inline std::vector<std::string> split(std::string_view text, char separator) {
  std::vector<std::string> parts;
  for (size_t at = 0, end; at < text.size(); at = end + 1) {
    end = std::min(text.find(separator, at), text.size());
    parts.emplace_back(text.substr(at, end - at));
  }
  return parts;
}

/** Reads a file from its beginning. */
inline std::string content_of(int fd) {
  std::string text;
  char block[16384];
  lseek(fd, 0, SEEK_SET);
  for (ssize_t count; (count = read(fd, block, sizeof block)) > 0;) {
    text.append(block, static_cast<size_t>(count));
  }
  return text;
}

}  // namespace holdfast::observer
