#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/fd.h"
#include "common/member_list.h"
#include "common/result.h"
#include "common/tls_identity.h"
#include "witness/store.h"

/**
 * The clusters that this witness serves. Each has a directory below the state directory, named
 * after the cluster's id. It contains the keys (ca.crt, witness.crt, witness.key), the list
 * `members` and the directory `records`.
 */
namespace holdfast::witness {

inline constexpr size_t clusters_max = 64;
/**
 * The maximum number of connections for one cluster, so that a cluster with faulty servers leaves
 * room for the others. Each server normally has one connection.
 */
inline constexpr size_t clients_max = 128;

struct Cluster {
  std::string id;
  std::string folder;
  TlsIdentity identity;
  Store store;
  size_t clients = 0;
  int members_error = 0;  // of the last attempt to store the list, which is then not durable

  /** The file is read each time, so that deleting it takes effect without a restart. */
  MemberList members() const { return MemberList::beside(identity.ca_file()); }
};

class Clusters {
 public:
  /**
   * Locks the state directory and opens the clusters in it. Fails with EBUSY if another witness
   * uses the directory. A cluster that cannot be opened is skipped and reported on stderr.
   */
  Result<bool> open(const std::string& state);

  /**
   * Returns the cluster with that id, or null if there is none. Opens the cluster if its directory
   * was added since the start.
   */
  Cluster* find(const char* id);

  size_t size() const { return clusters_.size(); }
  bool is_broken() const;

 private:
  Cluster* load(const std::string& id);

  std::string state_;
  Fd lock_;
  /** The boot_ns() before which a faulty directory is not tried again, by the cluster's id. */
  std::map<std::string, int64_t, std::less<>> retry_ns_;
  std::map<std::string, std::unique_ptr<Cluster>, std::less<>> clusters_;
};

}  // namespace holdfast::witness
