#include "replica/worker/addresses.h"

namespace holdfast::replica {
namespace {

std::string with_commas(const std::vector<std::string>& all) {
  std::string text;
  for (const std::string& one : all) text += (text.empty() ? "" : ",") + one;
  return text;
}

}  // namespace

Addresses Addresses::of(const Request& request) {
  return {std::string(request.get("listen")), std::string(request.get("peer")),
          request.all("distant"), request.all("from")};
}

void Addresses::show(Line& line) const {
  line.add("addr_listen", listen).add("addr_peer", peer);
  line.add("addr_distant", with_commas(distant)).add("addr_from", with_commas(from));
}

}  // namespace holdfast::replica
