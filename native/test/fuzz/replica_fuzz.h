#pragma once
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <span>
#include <string>
#include <vector>

#include "replica/state/journal.h"
#include "replica/wire/record.h"
#include "test/fuzz/input.h"

/**
 * Shared code of the replication fuzzers. Nearly everything that is parsed is protected by a
 * checksum and a chain value, so random bytes would be rejected immediately. The input is therefore
 * interpreted as a small program that creates valid records and then damages them, or passes on
 * some bytes unchanged.
 */
namespace holdfast::replica::fuzz {

using fuzzing::Input;
using fuzzing::must;

/** Returns a record with this payload and a valid CRC and chain value. Advances `tail`. */
inline std::vector<uint8_t> record_of(uint16_t kind, uint16_t flags, FileId file,
                                      std::span<const uint8_t> payload, Tail& tail,
                                      uint64_t epoch) {
  RecordHead head{};
  head.kind = kind;
  head.flags = flags;
  head.file = file;
  const iovec part{const_cast<uint8_t*>(payload.data()), payload.size()};
  measure_payload({&part, 1}, head);
  std::vector<uint8_t> bytes(record_size(payload.size()));
  write_record(bytes.data(), head, {&part, 1}, tail, epoch);
  return bytes;
}

/** Returns a write record of this size. Its data depends on its LSN. */
inline std::vector<uint8_t> write_of(size_t size, Tail& tail, uint64_t epoch) {
  std::vector<uint8_t> payload(sizeof(WriteBody) + 1 + size, static_cast<uint8_t>(tail.lsn + 1));
  const WriteBody body{tail.lsn * 512, {1, 2, 0}};
  std::memcpy(payload.data(), &body, sizeof body);
  return record_of(1, 0, 17, payload, tail, epoch);
}

/**
 * Returns a journal in memory. Its file has no name, so it disappears with the process. `fd` is set
 * to the file.
 */
inline Journal& scratch_journal(uint64_t size, int* fd = nullptr) {
  static Journal journal;
  static int file = -1;
  if (file < 0) {
    char folder[] = "/dev/shm/holdfast-fuzz-XXXXXX";
    must(mkdtemp(folder) != nullptr, "a folder");
    const std::string name = std::string(folder) + "/journal";
    must(journal.open(name, size).ok(), "a journal");
    file = open(name.c_str(), O_RDWR | O_CLOEXEC);
    must(file >= 0 && unlink(name.c_str()) == 0 && rmdir(folder) == 0, "a file without a name");
  }
  if (fd != nullptr) *fd = file;
  return journal;
}

}  // namespace holdfast::replica::fuzz
