#include <doctest/doctest.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include <thread>

#include "replica_peer.h"

using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

TEST_CASE("sender: records continue after a control frame has flushed a full socket") {
  TlsIdentity a, b;
  REQUIRE(a.open(Certificates::get().of("a")).ok());
  REQUIRE(b.open(Certificates::get().of("b")).ok());
  int ends[2];
  REQUIRE(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  const int64_t deadline = boot_ns() + 60 * ns_per_s;
  auto near = std::make_unique<Channel>();
  Channel far;
  std::thread other(
      [&] { CHECK(far.start(b, Fd(ends[1]), TlsStream::Side::server, {}, deadline, -1).ok()); });
  CHECK(near->start(a, Fd(ends[0]), TlsStream::Side::client, {}, deadline, -1).ok());
  other.join();

  Primary primary(32u << 20);
  Ring& ring = primary.ring;
  std::vector<uint8_t> bytes(500'000);
  const iovec part{bytes.data(), bytes.size()};
  while (ring.reserve(record_size(bytes.size()))) ring.append(Kind::check, 0, 1, {&part, 1}, 1);
  LinkCounters counters;
  const Fd wake(eventfd(0, EFD_CLOEXEC));
  Sender sender(ring, counters, wake);
  sender.attach(Sender::Turn(sender), std::move(near));
  sender.begin_stream(0, 0);
  while (!sender.channel()->sending() && sender.sent() < ring.last().lsn) sender.send();
  const Lsn blocked_at = sender.sent();
  REQUIRE(blocked_at < ring.last().lsn);

  while (sender.channel()->sending() && sender.sent() == blocked_at) {
    while (recv(ends[1], bytes.data(), bytes.size(), MSG_DONTWAIT) > 0) {
    }
    sender.post(Frame::ping);
  }
  CHECK(sender.sent() > blocked_at);
}
