// lab_tool write: one writer that performs one operation at a time, for bench/write-latency.
// Measures and prints the time of every operation.
//
// Together with `lab_tool write-peer` on another host, it is the floor of a replicated write: it
// does only what both disks and the network must do, without encryption, checksums or a mount.

#include <fcntl.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "lab/commands.h"
#include "lab/util.h"

namespace holdfast::lab {
namespace {

using Buffer = std::unique_ptr<char, void (*)(void*)>;

struct Plan {
  std::string dir;
  std::string job;
  size_t count;
  size_t size;
  size_t span;       // size of the file that is overwritten repeatedly
  std::string peer;  // address of `write-peer`, or empty
};

constexpr uint16_t peer_port = 5590;
constexpr size_t receipt_bytes = 16;

void send_whole(int socket, const char* data, size_t size) {
  require(send(socket, data, size, 0) == static_cast<ssize_t>(size), "send");
}

// Returns false if the other side has closed the connection.
bool receive_whole(int socket, char* data, size_t size) {
  const ssize_t got = recv(socket, data, size, MSG_WAITALL);
  require(got >= 0, "recv");
  return static_cast<size_t>(got) == size;
}

// Returns a TCP socket that sends at once. The connections that it accepts inherit this.
Fd prompt_socket(const Address& address) {
  Fd fd(socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  require(fd.valid(), "socket");
  const int on = 1;
  require(setsockopt(fd.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "TCP_NODELAY");
  require(setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0, "SO_REUSEADDR");
  return fd;
}

// Connects to `write-peer`, and waits up to a minute for it to listen.
Fd connect_peer(const std::string& peer) {
  const Address address = parse_address(peer, peer_port);
  for (int attempt = 0;; attempt++) {
    Fd fd = prompt_socket(address);
    if (connect(fd.get(), address.get(), address.length) == 0) return fd;
    require(errno == ECONNREFUSED && attempt < 6000, "connect to " + peer);
    usleep(10'000);
  }
}

Buffer filled(size_t size) {
  void* memory = nullptr;
  require(posix_memalign(&memory, 4096, size) == 0, "posix_memalign");
  auto* bytes = static_cast<unsigned char*>(memory);
  uint32_t state = 12345;
  for (size_t i = 0; i < size; i++) {
    state = state * 1664525 + 1013904223;
    bytes[i] = static_cast<unsigned char>(state >> 24);
  }
  return {static_cast<char*>(memory), std::free};
}

void write_whole(int fd, const char* data, size_t size, size_t offset) {
  while (size > 0) {
    const ssize_t done = pwrite(fd, data, size, static_cast<off_t>(offset));
    require(done > 0, "pwrite");
    data += done;
    size -= static_cast<size_t>(done);
    offset += static_cast<size_t>(done);
  }
}

// Opens a file whose blocks are all allocated, so that the jobs measure overwriting, as in a
// database's log.
Fd laid_out(const Plan& plan, int flags, const char* data) {
  const std::string path = plan.dir + "/write-" + plan.job;
  Fd fd(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  require(fd.valid(), "open " + path);
  struct stat now {};
  require(fstat(fd.get(), &now) == 0, "fstat " + path);
  const auto there = static_cast<size_t>(now.st_size);
  for (size_t at = there; at < plan.span; at += plan.size) {
    write_whole(fd.get(), data, plan.size, at);
  }
  require(fsync(fd.get()) == 0, "fsync");
  if (flags == 0) return fd;
  Fd again(open(path.c_str(), O_RDWR | O_CLOEXEC | flags));
  require(again.valid(), "open " + path);
  return again;
}

std::vector<int64_t> overwrite(const Plan& plan, int flags, bool sync) {
  Buffer data = filled(plan.size);
  Fd fd = laid_out(plan, flags, data.get());
  const Fd peer = plan.peer.empty() ? Fd() : connect_peer(plan.peer);
  char receipt[receipt_bytes];
  std::vector<int64_t> times;
  times.reserve(plan.count);
  size_t at = 0;
  for (size_t i = 0; i < plan.count; i++) {
    std::memcpy(data.get(), &i, sizeof i);
    const int64_t before = boot_ns();
    if (peer.valid()) send_whole(peer.get(), data.get(), plan.size);
    write_whole(fd.get(), data.get(), plan.size, at);
    if (sync) require(fdatasync(fd.get()) == 0, "fdatasync");
    if (peer.valid() && !receive_whole(peer.get(), receipt, sizeof receipt)) die("the peer left");
    times.push_back(boot_ns() - before);
    at = at + plan.size >= plan.span ? 0 : at + plan.size;
  }
  require(fsync(fd.get()) == 0, "fsync");
  return times;
}

// Replaces files as a mail server or a package manager does: writes a new file, makes it durable,
// then renames it over the old one.
std::vector<int64_t> replace_files(const Plan& plan) {
  Buffer data = filled(plan.size);
  std::vector<int64_t> times;
  times.reserve(plan.count);
  for (size_t i = 0; i < plan.count; i++) {
    const std::string path = plan.dir + "/small-" + std::to_string(i % 512);
    const std::string draft = path + ".new";
    const int64_t before = boot_ns();
    Fd fd(open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    require(fd.valid(), "open " + draft);
    write_whole(fd.get(), data.get(), plan.size, 0);
    require(fsync(fd.get()) == 0, "fsync");
    fd.reset();
    require(rename(draft.c_str(), path.c_str()) == 0, "rename " + draft);
    times.push_back(boot_ns() - before);
  }
  return times;
}

// Writes new data sequentially, followed by one fdatasync. The total time is reported as wall_ns.
std::vector<int64_t> write_sequence(const Plan& plan) {
  Buffer data = filled(plan.size);
  const std::string path = plan.dir + "/sequence";
  Fd fd(open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  require(fd.valid(), "open " + path);
  std::vector<int64_t> times;
  times.reserve(plan.count);
  for (size_t i = 0; i < plan.count; i++) {
    const int64_t before = boot_ns();
    write_whole(fd.get(), data.get(), plan.size, i * plan.size);
    times.push_back(boot_ns() - before);
  }
  require(fdatasync(fd.get()) == 0, "fdatasync");
  return times;
}

std::vector<int64_t> run_job(const Plan& plan) {
  if (plan.job == "fdatasync") return overwrite(plan, 0, true);
  if (plan.job == "dsync") return overwrite(plan, O_DSYNC, false);
  if (plan.job == "buffered") return overwrite(plan, 0, false);
  if (plan.job == "small") return replace_files(plan);
  if (plan.job == "sequential") return write_sequence(plan);
  die("job is fdatasync, dsync, buffered, small or sequential, not " + plan.job);
}

Plan plan_of(const Args& args) {
  const Options options = parse_options(args, {{"dir", ""},
                                               {"job", ""},
                                               {"count", "1000"},
                                               {"size", "4096"},
                                               {"span", "16777216"},
                                               {"peer", ""}});
  const Plan plan{options.at("dir"),       options.at("job"),       number(options, "count"),
                  number(options, "size"), number(options, "span"), options.at("peer")};
  if (plan.dir.empty() || plan.count == 0 || plan.size == 0) die("dir, count and size are needed");
  return plan;
}

}  // namespace

// lab_tool write-peer, with the arguments of the `write` that it serves.
// Stores each block that arrives with O_DSYNC and confirms it, until the writer has finished.
int run_write_peer(const Args& args) {
  const Plan plan = plan_of(args);
  Buffer data = filled(plan.size);
  const Fd file = laid_out(plan, O_DSYNC, data.get());
  const Address address = parse_address(plan.peer, peer_port);
  const Fd listener = prompt_socket(address);
  require(bind(listener.get(), address.get(), address.length) == 0, "bind");
  require(listen(listener.get(), 1) == 0, "listen");
  const Fd writer(accept4(listener.get(), nullptr, nullptr, SOCK_CLOEXEC));
  require(writer.valid(), "accept");
  const char receipt[receipt_bytes] = {};
  size_t at = 0;
  while (receive_whole(writer.get(), data.get(), plan.size)) {
    write_whole(file.get(), data.get(), plan.size, at);
    send_whole(writer.get(), receipt, sizeof receipt);
    at = at + plan.size >= plan.span ? 0 : at + plan.size;
  }
  return 0;
}

// lab_tool write dir=FOLDER job=NAME [count=N] [size=BYTES] [span=BYTES] [peer=ADDRESS]
// Prints {"ops","wall_ns","times_ns":[…]}, with the time of each operation in order. The first
// twentieth is omitted as a warm-up.
int run_write(const Args& args) {
  const Plan plan = plan_of(args);
  const int64_t before = boot_ns();
  const std::vector<int64_t> times = run_job(plan);
  const int64_t wall = boot_ns() - before;
  std::printf("{\"ops\":%zu,\"wall_ns\":%lld,\"times_ns\":[", plan.count,
              static_cast<long long>(wall));
  const size_t first = times.size() / 20;
  for (size_t i = first; i < times.size(); i++) {
    std::printf("%s%lld", i == first ? "" : ",", static_cast<long long>(times[i]));
  }
  std::printf("]}\n");
  return 0;
}

}  // namespace holdfast::lab
