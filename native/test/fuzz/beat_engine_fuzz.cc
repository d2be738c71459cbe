#include <memory>

#include "beat/engine.h"
#include "test/fuzz/input.h"

/**
 * Gives an engine with a farm and a mirror a series of heartbeats. Each begins as a valid answer to
 * the engine's own, and is then damaged and signed with its key, its second key or a stranger's.
 */
using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::fuzzing;

namespace {

constexpr int64_t lease_ns = 150 * ns_per_ms;
constexpr uint8_t secrets[3][32] = {{0}, {1}, {2}};
constexpr int stranger = 2;

struct Server final : Port {
  explicit Server(bool asks) {
    Config config;
    config.has_other_key = true;
    std::ranges::copy(secrets[1], config.other_key);
    config.heartbeat_ns = 50 * ns_per_ms;
    config.suspect_ns = 200 * ns_per_ms;
    config.ask_ns = asks ? config.heartbeat_ns : 0;
    config.lease_ns = lease_ns;
    config.agent_deadline_ns = ns_per_s;
    config.lease_map = leases.data();
    config.standby_map = standby.data();
    config.lan_count = 2;
    for (uint8_t lan = 0; lan < 2; lan++) {
      config.lans[lan].socket = 0;
      config.lans[lan].key = lan + 1;
      config.lans[lan].peers = 0b110;
      std::ranges::fill(config.lans[lan].number, lan);
    }
    engine.configure(config, now);
    Announcement modules{.count = 2};
    modules.modules[0] = {
        0, module_running | module_open | module_standby, 1, 0b111, 1, LeaseRule::view, 0, {0}};
    modules.modules[1] = {1, module_running, 1, 1, 2, LeaseRule::peer, 1, {lease_ns}};
    engine.announce(modules, now);
  }

  int send(uint32_t, uint32_t, const uint8_t* data, size_t) override {
    std::memcpy(&last_sent, data, sizeof last_sent);
    return 0;
  }
  void event(const Event& event) override {
    must(event.node <= 2 && event.lan < 2, "an event names a known node and network");
    events++;
  }

  int64_t now = ns_per_s;
  WireHeader last_sent{};
  size_t events = 0;
  // Each has its own allocation, so that ASan notices a write beyond it.
  std::vector<uint64_t> leases = std::vector<uint64_t>(max_slots);
  std::vector<uint64_t> standby = std::vector<uint64_t>(2 * max_slots);
  Tally tally{};
  Engine engine{99, *this, tally};
};

Heartbeat answer(const Server& server, uint64_t sequence, Input& input) {
  const WireHeader& own = server.last_sent;
  Heartbeat beat{own};
  WireHeader& header = beat.header;
  header.flags = input.take<uint8_t>();
  header.boot = header.from = 1 + input.take<uint8_t>() % 2;
  header.to = 0;
  header.lan = input.take<uint8_t>() % 2;
  header.sequence = sequence;
  header.sent_ns = static_cast<uint64_t>(server.now);
  header.echo_boot = own.boot;
  header.module_count = (2 + input.take<uint8_t>()) % (max_modules + 1);
  for (uint32_t i = 0; i < 2; i++) {
    beat.echoes[i] = {own.sequence, own.sent_ns, 0, i + 1};
    beat.modules[i] = {i, input.take<uint32_t>(), 1, i == 0 ? 0b111U : 0U};
  }
  return beat;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const HmacSha256 keys[] = {{secrets[0], 32}, {secrets[1], 32}, {secrets[2], 32}};
  Input input(data, size);
  const auto server = std::make_unique<Server>(input.take<uint8_t>() % 2 == 1);
  for (uint64_t sequence = 1; !input.empty(); sequence++) {
    const int64_t now = server->now += input.take<uint8_t>() * ns_per_ms;
    const int signer = input.take<uint8_t>() % 3;
    const Heartbeat beat = answer(*server, sequence, input);
    uint8_t bytes[wire_max_size];
    const size_t covered = encode(beat, keys[signer], bytes) - wire_tag_size;
    damage({bytes, covered}, input);
    keys[signer].tag(bytes, covered, bytes + covered, wire_tag_size);

    const size_t events = server->events;
    server->engine.woke(now);
    server->engine.receive(beat.header.lan, bytes, covered + wire_tag_size, now, now);
    must(signer != stranger || server->events == events, "a stranger causes no event");
    server->engine.tick(now, now, true);
    must(std::ranges::max(server->leases) <= static_cast<uint64_t>(now + lease_ns),
         "no lease lasts longer than is configured");
  }
  return 0;
}
