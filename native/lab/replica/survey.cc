// replica_tool survey DIR
// Prints what the steps of `replica_tool steps` have left below DIR, with one line for each name:
//
//   PATH MODE SIZE ATTRIBUTE [OFFSET:WORD …]
//
// The content is given as runs of equal 32-bit words. All numbers are decimal.
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <iostream>

#include "caller.h"
#include "tool.h"

namespace holdfast::replica_tool {

int run_survey(const Args& args) {
  const std::string dir = parse_options(args, {}, 1).words[0];
  require(chdir(dir.c_str()) == 0, dir);
  for (const auto& entry : std::filesystem::recursive_directory_iterator(".")) {
    const std::string path = entry.path().lexically_normal();
    struct stat now {};
    require(lstat(path.c_str(), &now) == 0, path);
    uint32_t stamp = 0;
    lgetxattr(path.c_str(), stamp_attribute, &stamp, sizeof stamp);
    std::cout << path << ' ' << now.st_mode << ' ' << now.st_size << ' ' << stamp;
    std::string content;
    require(!S_ISREG(now.st_mode) || read_file(AT_FDCWD, path.c_str(), content), path);
    uint32_t word = 0;
    for (size_t at = 0; at + sizeof word <= content.size(); at += sizeof word) {
      const uint32_t previous = word;
      std::memcpy(&word, content.data() + at, sizeof word);
      if (at == 0 || word != previous) std::cout << ' ' << at << ':' << word;
    }
    std::cout << '\n';
  }
  return 0;
}

}  // namespace holdfast::replica_tool
