// Declarations shared by the commands of replica_tool.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/fd.h"

namespace holdfast::replica_tool {

using Args = std::vector<std::string>;

int run_posix(const Args& args);
int run_fsx(const Args& args);
int run_history(const Args& args);
int run_check_prefix(const Args& args);
int run_compare(const Args& args);
int run_tree(const Args& args);
int run_pull(const Args& args);
int run_steps(const Args& args);
int run_survey(const Args& args);

/** Prints "replica_tool: what: strerror" and exits with code 2. */
[[noreturn]] void die(const std::string& what, int error = 0);

/** Exits with the text of errno if `ok` is false. */
void require(bool ok, const std::string& what);

/** Words and `--key value` pairs. A key that is not in the defaults is an error. */
struct Options {
  std::vector<std::string> words;
  std::map<std::string, std::string> named;

  const std::string& text(const std::string& key) const;
  uint64_t number(const std::string& key) const;
};
Options parse_options(const Args& args, std::map<std::string, std::string> defaults, size_t words);

/** Returns the name of an errno, such as "ENOENT", or "ok" for 0. */
std::string error_name(int error);

/**
 * Percent-encodes everything except letters, digits and "._-/". The result is never empty: "%"
 * alone stands for "".
 */
std::string encode(const std::string& bytes);
std::string decode(const std::string& text);

/** splitmix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014). */
class Random {
 public:
  explicit Random(uint64_t seed) : state_(seed) {}
  uint64_t next();
  /** Returns a number from 0 to limit - 1, or 0 if the limit is 0. */
  uint64_t below(uint64_t limit) { return limit == 0 ? 0 : next() % limit; }
  /** Returns true with a probability of `percent`. */
  bool chance(uint64_t percent) { return below(100) < percent; }

 private:
  uint64_t state_;
};

/**
 * Fills `size` bytes with data that depends on `seed`. The data of two seeds never agree for long.
 */
void fill(void* to, size_t size, uint64_t seed);

/** Reads a whole file. Returns false with errno set on failure. */
bool read_file(int directory, const char* name, std::string& out);

/** Writes everything to the descriptor. Exits on failure. */
void write_all(int fd, const std::string& bytes);

}  // namespace holdfast::replica_tool
