#pragma once
#include "witness/arguments.h"
#include "witness/failure.h"

/** The commands of holdfast-witness. Each prints its result to stdout. */
namespace holdfast::witness {

/**
 * Makes this machine a witness of the cluster that issued the token. The private key is created
 * here and never leaves this machine. Nothing, not even the token, is sent until the server has
 * proved that it belongs to that cluster.
 */
Trouble join(const Arguments& arguments);

/** Lists the records of all clusters. It changes nothing, so it can run beside the witness. */
Trouble list(const Arguments& arguments);

}  // namespace holdfast::witness
