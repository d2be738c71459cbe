#pragma once
#include <string>
#include <vector>

#include "replica/send/route.h"
#include "replica/worker/control.h"

namespace holdfast::replica {

/** Where a role listens and whom it calls. `open` sets these, and `readdress` replaces them. */
struct Addresses {
  std::string listen;                // second: ADDR:PORT
  std::string peer;                  // prim: ADDR:PORT
  std::vector<std::string> distant;  // prim: ADDR:PORT of each distant copy
  std::vector<std::string> from;     // prim: ADDR:0 to call the peer from, then each distant copy

  static Addresses of(const Request& request);
  Route::Ends to_peer() const { return {peer, source(0)}; }
  Route::Ends to_distant(size_t index) const { return {distant[index], source(index + 1)}; }
  /** Adds the fields `addr_…` of `status`. */
  void show(Line& line) const;

 private:
  std::string source(size_t link) const { return link < from.size() ? from[link] : ""; }
};

}  // namespace holdfast::replica
