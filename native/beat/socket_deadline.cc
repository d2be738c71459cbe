#include "beat/socket_deadline.h"

#include <linux/bpf.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <cstring>
#include <iterator>

namespace holdfast::beat {
namespace {

struct Call {
  bpf_attr attr;

  Call() { std::memset(&attr, 0, sizeof attr); }
  int run(bpf_cmd command) {
    return static_cast<int>(syscall(SYS_bpf, command, &attr, sizeof attr));
  }
};

}  // namespace

void SocketDeadline::attach(int socket) {
  Call create;
  create.attr.map_type = BPF_MAP_TYPE_ARRAY;
  create.attr.key_size = sizeof(uint32_t);
  create.attr.value_size = sizeof(int64_t);
  create.attr.max_entries = 1;
  map_.reset(create.run(BPF_MAP_CREATE));
  if (!map_.valid()) return;
  // holdfastd does not link libbpf, and the program is short enough to be written out.
  const bpf_insn code[] = {
      {BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_ktime_get_boot_ns},            // r0 = now
      {BPF_LD | BPF_DW | BPF_IMM, 1, BPF_PSEUDO_MAP_VALUE, 0, map_.get()},  // r1 = &until
      {},
      {BPF_LDX | BPF_DW | BPF_MEM, 1, 1, 0, 0},  // r1 = until
      {BPF_JMP | BPF_JLT | BPF_X, 0, 1, 2, 0},   // if now < until, skip two
      {BPF_ALU | BPF_MOV | BPF_K, 0, 0, 0, 0},   // keep nothing of the packet
      {BPF_JMP | BPF_EXIT, 0, 0, 0, 0},
      {BPF_ALU | BPF_MOV | BPF_K, 0, 0, 0, -1},  // keep all of it
      {BPF_JMP | BPF_EXIT, 0, 0, 0, 0},
  };
  Call load;
  load.attr.prog_type = BPF_PROG_TYPE_SOCKET_FILTER;
  load.attr.insns = reinterpret_cast<uint64_t>(code);
  load.attr.insn_cnt = std::size(code);
  load.attr.license = reinterpret_cast<uint64_t>("");
  const Fd program(load.run(BPF_PROG_LOAD));
  const int number = program.get();
  if (setsockopt(socket, SOL_SOCKET, SO_ATTACH_BPF, &number, sizeof number) != 0) map_.reset();
}

void SocketDeadline::set(int64_t until) {
  if (!map_.valid()) return;
  const uint32_t key = 0;
  Call update;
  update.attr.map_fd = static_cast<uint32_t>(map_.get());
  update.attr.key = reinterpret_cast<uint64_t>(&key);
  update.attr.value = reinterpret_cast<uint64_t>(&until);
  update.run(BPF_MAP_UPDATE_ELEM);
}

}  // namespace holdfast::beat
