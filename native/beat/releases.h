#pragma once
#include <cstddef>

#include "beat/trial.h"

namespace holdfast::beat {

/**
 * The releases of a package. If the agent's command is below BASE/current, and that is a link, the
 * command can also be run from the release that BASE/former names. Any other command is run as it
 * is.
 */
class Releases {
 public:
  explicit Releases(char* const* command);

  /** Makes the current release the wanted one. Returns true if that is another one than before. */
  bool want_current();
  /** Reads the link `former`. Returns true if it names another release than the wanted one. */
  bool find_former();
  /**
   * Returns the command of the wanted release if there is no verdict, and otherwise that of the
   * former one, which finds the verdict in the environment variable HOLDFAST_GAVE_WAY.
   */
  char* const* command(Verdict verdict);
  /** The id of the wanted release; empty without a package. */
  const char* wanted_id() const;

 private:
  static constexpr size_t max_path = 512;
  static constexpr size_t max_arguments = 16;

  void read_link(const char* name, char (&folder)[max_path]) const;

  char* const* const given_;
  size_t base_size_ = 0;  // length of BASE in the command; 0 without a package
  char wanted_[max_path] = {};
  char former_[max_path] = {};
  char texts_[max_arguments][2 * max_path] = {};
  char* arguments_[max_arguments + 1] = {};
};

/** The word for a verdict, in the log and in HOLDFAST_GAVE_WAY. */
const char* name_of(Verdict verdict);

/** Whether this server belongs to a cluster. Without one, the agent of no release can start. */
bool has_cluster();

}  // namespace holdfast::beat
