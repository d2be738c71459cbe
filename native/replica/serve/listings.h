#pragma once
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "replica/wire/record.h"

namespace holdfast::replica {

/**
 * The names in the exported directories that were read last. An NFS client continues a listing at
 * a cookie, perhaps on another server, whose file system has another order. So the cookie is a hash
 * of the name, and names are listed in the order of their cookies.
 *
 * A listing has all names of its directory, and may have some that were removed. Callers hold the
 * directory's stripe of FileServer::positions, also while they use the names.
 */
class Listings {
 public:
  using Names = std::multimap<uint64_t, std::string>;

  /** Gets the names, and reads them if they are unknown or `anew` is set. Returns 0 or errno. */
  int get(FileId id, int directory, bool anew, std::shared_ptr<Names>& out);
  /** Notes that a directory has a new name. */
  void add(FileId id, std::string_view name);

 private:
  struct Listing {
    FileId id;
    std::shared_ptr<Names> names;
    size_t most;  // with more names than this, many may have been removed
  };

  std::mutex mutex_;
  std::list<Listing> recent_;  // the most recently used is first
};

}  // namespace holdfast::replica
