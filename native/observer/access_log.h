#pragma once
#include <string>
#include <unordered_map>
#include <unordered_set>

namespace holdfast::observer {

/**
 * The file that lists what one module has used, each thing once. Its lines are described in
 * docs/internals/formats.md. Two observers may append to it while one replaces the other.
 */
class AccessLog {
 public:
  explicit AccessLog(std::string file);

  void add(bool is_write, const std::string& path, const std::string& given);
  /** Records that the application starts under observation, or that something was missed. */
  void set_complete(bool is_complete);
  /** Appends what is new. Returns an errno, and then keeps it for the next call. */
  int save();

 private:
  /** Returns the line to append for this one, or nothing if it is no news. */
  std::string admit(const std::string& line);

  std::string file_, unsaved_;
  std::unordered_set<std::string> lines_;
  /** How many lines begin with each kind and directory. */
  std::unordered_map<std::string, size_t> counts_;
  bool is_complete_ = false;
};

}  // namespace holdfast::observer
