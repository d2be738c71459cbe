#include <openssl/hmac.h>

#include "beat/wire.h"
#include "test/fuzz/input.h"

/**
 * Decodes arbitrary datagrams as heartbeats: unchanged, and with a valid tag. OpenSSL makes that
 * tag, and so checks our own SHA-256 as well.
 */
using namespace holdfast;
using namespace holdfast::beat;
using namespace holdfast::fuzzing;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr uint8_t secret[32] = {1, 2, 3};
  static const HmacSha256 key(secret, sizeof secret);
  Heartbeat beat;
  must(decode(data, size, 0, key, beat) != WireFault::none, "no heartbeat counts without its tag");

  // The size fits the counts, even where they are too high.
  Input input(data, size);
  auto header = input.take<WireHeader>();
  header.magic = wire_magic;
  header.version = wire_version;
  header.highest = wire_versions.highest;
  const size_t lists =
      header.lan_count * sizeof(WireEcho) + header.module_count * sizeof(WireModule);
  const size_t covered = sizeof header + lists;
  if (covered > 2 * wire_max_size) return 0;
  std::vector<uint8_t> bytes(covered + wire_tag_size);
  std::memcpy(bytes.data(), &header, sizeof header);
  std::ranges::copy(input.bytes(lists), bytes.begin() + sizeof header);
  uint8_t tag[Sha256::digest_size];
  HMAC(EVP_sha256(), secret, sizeof secret, bytes.data(), covered, tag, nullptr);
  std::memcpy(&bytes[covered], tag, wire_tag_size);

  const bool fits =
      header.lan_count > 0 && header.lan_count <= max_lans && header.module_count <= max_modules;
  const WireFault fault = decode(bytes.data(), bytes.size(), header.cluster, key, beat);
  must(fault == (fits ? WireFault::none : WireFault::malformed), "only the counts can be wrong");
  if (!fits) return 0;
  uint8_t again[wire_max_size];
  must(std::ranges::equal(std::span(again, encode(beat, key, again)), bytes),
       "it is encoded as it came");
  return 0;
}
