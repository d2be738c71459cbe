#pragma once
#include "replica/send/link.h"
#include "replica/worker/control.h"

namespace holdfast::replica {

/** Adds what the link to the peer reports to the `status` of a primary. */
void show(const LinkStatus& now, Line& line);
void show(const BacklogBody& backlog, Line& line);

}  // namespace holdfast::replica
