// Chooses the operations of a history.
#pragma once

#include "model.h"
#include "operation.h"
#include "tool.h"

namespace holdfast::replica_tool {

struct Circumstances {
  /**
   * Names ending in new_suffix are not replicated. If such names are replicated, `replace`
   * consists of several changes, and a copy may end in the middle of it.
   */
  bool replaces = false;
  /** XFS gives a directory that is exchanged into another parent an unreplicated mtime. */
  bool on_xfs = false;
};

class Chooser {
 public:
  Chooser(uint64_t seed, Circumstances given) : random_(seed), given_(given) {}
  /** `all` allows operations on the common file, to which all domains append. */
  Operation next(const Model& model, bool all);

 private:
  struct Files {
    // `others` are neither directories nor regular files.
    std::vector<std::string> any, regular, folders, others;
    std::vector<std::string> inheriting;  // directories with a default ACL
  };

  static Files look(const Model& model);
  std::string pick(const std::vector<std::string>& from);
  std::string new_name(const Files& files);
  Operation make(const Model& model, const Files& files);
  Operation data(const Model& model, const Files& files);
  Operation copy(const Model& model, const Files& files);
  Operation names(const Model& model, const Files& files);
  Operation attributes(const Model& model, const Files& files);
  Operation sync(const Files& files, bool all);

  Random random_;
  const Circumstances given_;
  uint32_t appended_ = 0;
};

}  // namespace holdfast::replica_tool
