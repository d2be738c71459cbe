#pragma once
#include <bit>
#include <cstddef>
#include <cstdint>

#include "common/versions.h"

/**
 * The protocol between clients and the witness, inside TLS 1.3. Clients send questions, and the
 * witness sends answers in the same order. Questions and answers each have a fixed size and are
 * little-endian. src/arbiter/witness-wire.ts implements the same protocol, and a test compares the
 * two by running the real program.
 *
 * Each question and answer names the `version` in which it is written, and the `highest` one that
 * its sender speaks. On each connection, a client asks in its lowest version until an answer has
 * named a higher one. The witness answers in the version of the question. If it does not speak that
 * version, it does nothing, and answers `unreachable` in its lowest one. Commit 7f0991c sends 0 in
 * both fields, which stands for 1, and ignores them.
 *
 * Version 2 adds orders, which concern keys instead of records. A body may follow an order and its
 * answer. The outcome is `won` if the order was carried out durably.
 */
namespace holdfast::witness {

static_assert(std::endian::native == std::endian::little);

inline constexpr Versions protocol_versions{1, 2};
/** "HFW1" and "HFa1", in all versions. */
inline constexpr uint32_t question_magic = 0x31574648;
inline constexpr uint32_t answer_magic = 0x31614648;
inline constexpr size_t module_size_max = 32;
inline constexpr size_t nodes_max = 64;
// Greatest integer that JavaScript represents exactly.
inline constexpr uint64_t count_max = (1ull << 53) - 1;

/** A mirror's record. docs/internals/mirror-core.md explains its meaning. */
struct Record {
  uint64_t incarnation = 0;
  uint64_t epoch = 0;
  uint64_t in_sync = 0;  // bit n = node n
  // Despite its name, this number identifies the writer of the record. See
  // docs/decisions/the-record-names-its-writer.md.
  uint32_t lease_ms = 0;
  uint8_t primary = 0;
  uint8_t zero[3] = {};

  bool operator==(const Record&) const = default;
};
static_assert(sizeof(Record) == 32);

enum class Ask : uint8_t {
  read = 1,
  swap = 2,
  store_members = 3,        // the body is the list; `lost` if the witness has a later one
  prepare_key = 4,          // the answer's body is the next public key, in PEM format
  install_certificate = 5,  // the body is the certificate for that key, in PEM format
};

struct Question {
  uint32_t magic = question_magic;
  uint32_t id = 0;  // returned in the answer
  uint8_t ask = 0;
  uint8_t has_from = 0;
  uint8_t module_size = 0;
  uint8_t version = protocol_versions.lowest;
  uint8_t highest = protocol_versions.highest;
  uint8_t body_size[3] = {};  // for an order
  char module[module_size_max] = {};
  Record from;  // for a swap, if has_from
  Record to;    // for a swap

  bool is_order() const {
    return version >= 2 && protocol_versions.has(version) && Ask{ask} >= Ask::store_members &&
           Ask{ask} <= Ask::install_certificate;
  }
};
static_assert(sizeof(Question) == 112);

enum class Outcome : uint8_t {
  record = 1,       // the result of a read
  won = 2,          // the register durably contains `to`
  lost = 3,         // the register contains `record` instead
  unknown = 4,      // the swap may or may not have been carried out
  unreachable = 5,  // the swap was not carried out and will not be; `text` says why
};

struct Answer {
  uint32_t magic = answer_magic;
  uint32_t id = 0;
  uint8_t outcome = 0;
  uint8_t has_record = 0;  // for `record` and `lost`; 0 = the register is empty
  uint8_t text_size = 0;
  uint8_t version = protocol_versions.lowest;
  uint8_t highest = protocol_versions.highest;
  uint8_t unlisted = 0;    // for `unreachable`; 1 = the member list does not admit the client
  uint16_t body_size = 0;  // for an order
  Record record;
  char text[112] = {};
};
static_assert(sizeof(Answer) == 160);

/**
 * Returns whether the record is valid: all numbers are in range, and the set of servers is not
 * empty.
 */
inline bool is_valid(const Record& record) {
  return record.incarnation <= count_max && record.epoch <= count_max &&
         record.primary < nodes_max && record.in_sync != 0 && record.lease_ms <= 86'400'000 &&
         record.zero[0] == 0 && record.zero[1] == 0 && record.zero[2] == 0;
}

/** Returns whether `record` may replace `than`. The order is (incarnation, epoch). */
inline bool is_later(const Record& record, const Record& than) {
  if (record.incarnation != than.incarnation) return record.incarnation > than.incarnation;
  return record.epoch > than.epoch;
}

}  // namespace holdfast::witness
