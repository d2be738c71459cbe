#pragma once
#include <fcntl.h>
#include <unistd.h>

#include <string>

#include "common/fd.h"

namespace holdfast {

/** Returns the content of a small file, or an empty text if it cannot be read or exceeds 1 MiB. */
inline std::string read_small_file(const std::string& path) {
  const Fd file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  std::string text;
  for (char part[4096]; text.size() <= 1 << 20;) {
    const ssize_t got = read(file.get(), part, sizeof part);
    if (got == 0) return text;
    if (got < 0) break;
    text.append(part, static_cast<size_t>(got));
  }
  return "";
}

}  // namespace holdfast
