#pragma once
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/fd.h"
#include "common/result.h"
#include "witness/protocol.h"

/**
 * The records of one cluster: a directory with one small file for each mirror, which is replaced by
 * rename. Everything in the answers is on disk, because the records in memory have either been read
 * from there or been made durable there.
 *
 * Each file contains its own inode number and time of birth. In a file restored from a backup, they
 * do not match. Such a file is renamed to `.restored-MODULE`, and the register of that mirror is
 * then empty, so that no server mistakes an old record for the newest one
 * (docs/internals/arbiter.md).
 */
namespace holdfast::witness {

/** The maximum number of mirrors in one cluster. */
inline constexpr size_t modules_max = 256;

/** An answer from the store, to be sent to the client. */
struct Reply {
  Outcome outcome = Outcome::unreachable;
  std::optional<Record> record;
  std::string text;
};

/**
 * The system calls used by a swap. Tests replace them to simulate failures. By default, the
 * kernel's are used.
 */
struct StoreCalls {
  int (*fsync)(int fd) = nullptr;
  int (*rename)(int folder, const char* from, const char* to) = nullptr;
};

class Store {
 public:
  /**
   * Opens the directory, creating it if necessary, and makes its content durable before relying on
   * it. Counts files that cannot be trusted in `damaged` and `restored`. On failure, returns the
   * errno of the call.
   */
  Result<bool> open(const std::string& folder, const StoreCalls& calls = {});

  Reply read(std::string_view module) const;

  /** Returns why no record could be stored now, or an empty text. It writes nothing. */
  std::string why_unwritable() const;

  /**
   * Replaces a record. `won` means that the new record is durable. After `unknown`, the store no
   * longer answers (see `is_broken`), because only the disk knows which record is valid.
   */
  Reply swap(std::string_view module, const std::optional<Record>& from, const Record& to);

  bool is_broken() const { return is_broken_; }
  size_t size() const { return records_.size(); }
  size_t damaged() const { return damaged_; }
  size_t restored() const { return restored_; }

 private:
  struct Held {
    std::optional<Record> record;  // none if the file is damaged or newer
    bool is_newer = false;         // a later version has written the file
  };

  Result<bool> load(const std::string& name);
  Result<bool> set_aside(const std::string& name);
  Reply broken(const char* call);
  Reply put(const std::string& module, const Record& to);

  Fd folder_;
  StoreCalls calls_;
  std::map<std::string, Held, std::less<>> records_;
  bool is_broken_ = false;
  size_t damaged_ = 0;
  size_t restored_ = 0;
};

/**
 * Returns whether a module name is valid: 1 to 32 letters, digits, `_`, `-` and `.`, beginning with
 * a letter or digit.
 */
bool is_module(std::string_view name);

/** Returns the record in the open file of a module, or none if the file is damaged. */
std::optional<Record> peek_record(int fd, std::string_view module);

}  // namespace holdfast::witness
