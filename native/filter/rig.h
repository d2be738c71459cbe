#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "common/fd.h"

/* Helpers for tests and benchmarks of the filter. The agent uses none of them. */
namespace holdfast::filter {

struct TestRun {
  uint32_t verdict = 0;        /* XDP_* or TC_ACT_* */
  uint32_t ns = 0;             /* mean time per run */
  uint32_t flags = 0;          /* set by the caller: flags of BPF_PROG_TEST_RUN */
  std::vector<uint8_t> packet; /* the packet after the program ran */
};

/** Runs an XDP or tc program on one frame with BPF_PROG_TEST_RUN. */
bool test_run(int program, std::span<const uint8_t> packet, uint32_t repeat, TestRun* run,
              std::string* why);

/**
 * Moves the calling thread, and the processes that it starts from now on, into new network and
 * mount namespaces. They have an active loopback device and their own bpffs at /sys/fs/bpf.
 */
bool enter_sandbox(std::string* why);

/**
 * Switches generic receive offload on or off. When it is on, a veth accepts XDP frames even without
 * its own XDP program.
 */
bool set_gro(const std::string& device, bool on, std::string* why);

/** Loads one program by name from an object file whose maps need no pins. */
Fd load_program(const std::string& path, const std::string& name, std::string* why);

}  // namespace holdfast::filter
