#include "replica/receive/handshakes.h"

#include <cerrno>

#include "common/clock.h"

namespace holdfast::replica {
namespace {

constexpr size_t strangers_max = 64;
// A caller has at least this long for the handshake and its `hello`.
constexpr int64_t hear_ns = 3 * ns_per_s;

}  // namespace

int Handshakes::accept(int listener) {
  Fd socket = strangers_.accept(listener, boot_ns() + hear_ns);
  const int fd = socket.get();
  if (fd < 0) return errno;
  pending_[fd].socket = std::move(socket);
  if (strangers_.size() > strangers_max) drop(strangers_.first_to_go());
  return 0;
}

void Handshakes::prepare_poll(std::vector<pollfd>& wait) {
  for (int fd; (fd = strangers_.late(boot_ns())) >= 0;) drop(fd);
  for (const auto& [fd, caller] : pending_)
    wait.push_back({fd, caller.channel ? caller.channel->handshake_events() : short{POLLIN}, 0});
}

std::unique_ptr<Channel> Handshakes::go_on(int fd) {
  auto& [socket, channel] = pending_.at(fd);
  if (!channel) {
    identity_.refresh();
    channel = std::make_unique<Channel>();
    channel->begin(identity_, std::move(socket), TlsStream::Side::server, options_);
  }
  FrameHead head{};
  Io io = channel->shake_hands();
  if (io == Io::done) io = channel->next(head);
  if (io == Io::blocked) return nullptr;
  const bool greets = io == Io::done && head.type == static_cast<uint32_t>(Frame::hello);
  std::unique_ptr<Channel> heard = greets ? std::move(channel) : nullptr;
  drop(fd);
  return heard;
}

void Handshakes::drop(int fd) {
  strangers_.forget(fd);
  pending_.erase(fd);
}

}  // namespace holdfast::replica
