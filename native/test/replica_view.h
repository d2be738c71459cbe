#pragma once
#include <doctest/doctest.h>

#include "replica/view/view.h"
#include "test/replica_copy.h"

namespace holdfast::replica::test {

/** The view must not outlive `life`. */
inline std::shared_ptr<View> view_of(const Life& life, const ViewOptions& options) {
  return std::make_shared<View>(life.tree, std::shared_ptr<const Ids>(&life.ids, [](auto) {}),
                                options);
}

inline std::string content_of(View& view, FileId id, size_t step = 70'001) {
  std::string all;
  for (;;) {
    std::vector<uint8_t> buffer(step, '?');
    std::span<uint8_t> part = buffer;
    if (!view.read(id, all.size(), part)) return "the view has ended";
    all.append(part.begin(), part.end());
    if (part.size() < step) return all;
  }
}

using Names = std::map<std::string, FileId>;

inline Names names_in(View& view, FileId folder) {
  Names all;
  std::vector<std::string> names;
  view.list(folder, names);
  for (const std::string& name : names)
    if (FileId id = 0; view.lookup(folder, name, id) && id != 0) all[name] = id;
  return all;
}

}  // namespace holdfast::replica::test
