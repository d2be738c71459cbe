#include "witness/orders.h"

#include <cstdio>
#include <cstring>

#include "common/small_file.h"
#include "witness/keys.h"

namespace holdfast::witness {
namespace {

Reply refusal(const std::string& why) {
  return {Outcome::unreachable, {}, why};
}

Reply store_members(Cluster& cluster, const Certified& sender, const std::string& text) {
  const MemberList list = MemberList::parse(text);
  if (list.state != MemberList::State::valid) return refusal("this is not a valid member list");
  if (list.serial < cluster.members().serial) return {Outcome::lost, {}, ""};
  if (list.judge(sender) != Membership::member)
    return refusal("the member list lacks the server that has sent it");
  const std::string file = cluster.folder + "/members";
  if (cluster.members_error != 0 || read_small_file(file) != text) {
    cluster.members_error = replace_file(file, text);
    if (const int error = cluster.members_error)
      return refusal(std::string("it cannot store the member list: ") + strerror(error));
    fprintf(stderr, "holdfast-witness: cluster %s: %s has stored member list %lu\n",
            cluster.id.c_str(), sender.name.c_str(), list.serial);
  }
  return {Outcome::won, {}, ""};
}

}  // namespace

Reply carry_out(Cluster& cluster, const Certified& sender, Ask order, const std::string& body,
                std::string& result) {
  if (order == Ask::store_members) return store_members(cluster, sender, body);
  const char* fault = order == Ask::prepare_key ? prepare_key(cluster.folder, result)
                                                : install_certificate(cluster.folder, body);
  if (!cluster.identity.refresh() && fault == nullptr) fault = "its files cannot be loaded";
  if (fault != nullptr) return refusal(std::string("it cannot renew its key: ") + fault);
  if (order == Ask::install_certificate) {
    fprintf(stderr, "holdfast-witness: cluster %s: %s has installed a certificate\n",
            cluster.id.c_str(), sender.name.c_str());
  }
  return {Outcome::won, {}, ""};
}

}  // namespace holdfast::witness
