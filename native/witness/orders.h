#pragma once
#include <string>

#include "witness/clusters.h"

namespace holdfast::witness {

/** Carries out an admitted server's order (protocol.h). `result` receives the answer's body. */
Reply carry_out(Cluster& cluster, const Certified& sender, Ask order, const std::string& body,
                std::string& result);

}  // namespace holdfast::witness
