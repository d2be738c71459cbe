#pragma once
#include <cstdint>
#include <memory>
#include <string>

#include "common/fd.h"
#include "filter/farm_abi.h"

struct bpf_object;

namespace holdfast::filter {

struct Closer {
  void operator()(bpf_object* object) const;
};
using Loaded = std::unique_ptr<bpf_object, Closer>;

/** Loads an open object into the kernel. After a refusal, *why quotes the verifier. */
bool load_programs(bpf_object* object, std::string* why);

/** farm_state, mapped into this process. Unmaps itself when destroyed. */
class MappedState {
 public:
  MappedState() = default;
  MappedState(const MappedState&) = delete;
  MappedState& operator=(const MappedState&) = delete;
  MappedState(MappedState&& other) noexcept : state_(other.state_) { other.state_ = nullptr; }
  MappedState& operator=(MappedState&& other) noexcept;
  ~MappedState() { unmap(); }

  bool map(int fd);
  void unmap();
  farm_state* get() const { return state_; }

 private:
  farm_state* state_ = nullptr;
};

/**
 * The programs and maps of one instance of farm.bpf.o. They stay in the kernel as long as this
 * object, an attachment or a pin refers to them.
 */
struct FarmObject {
  Fd xdp; /* invalid if the kernel refused it, for the reason in xdp_refused */
  Fd tc;
  Fd host;
  Fd egress;
  Fd state_map;
  Fd counters;
  Fd fragments;
  Fd lasting; /* UDP sessions */
  Fd fleeting;
  Fd standby; /* the standby map that the programs read */
  MappedState state;
  std::string xdp_refused;
  /* Why the programs cannot see connections behind DNAT; empty if they can. */
  std::string conntrack_refused;
};

/**
 * Stops libbpf from printing. load_object includes its last warning in its error messages instead.
 */
void silence_libbpf();

/**
 * Loads farm.bpf.o into the kernel. The state is all zero except for the magic number, the ABI
 * version and the object hash, so there is no VIP and every packet passes. If the kernel accepts
 * farm_conntrack.bpf.o from the same folder, that is loaded instead.
 * @param leases the node's lease map, which the programs read.
 * @param standby the node's standby map, which they read as well.
 */
bool load_object(const std::string& path, int leases, int standby, FarmObject* object,
                 std::string* why);

/** Pins all programs and maps below `dir`. */
bool pin_object(const FarmObject& object, const std::string& dir, std::string* why);

/** Returns whether everything that pin_object pins is still there. */
bool object_is_pinned(const FarmObject& object, const std::string& dir);

/**
 * Opens the programs and maps that a previous process pinned below `dir`.
 * @param path as for load_object. Returns false if they come from another file, or one is missing.
 */
bool adopt_object(const std::string& dir, const std::string& path, FarmObject* object);

/** Removes the pins that pin_object created, but not the pin of the link. */
void unpin_object(const std::string& dir);

}  // namespace holdfast::filter
