#pragma once
#include <cstdint>
#include <string>

#include "replica/wire/record.h"

/** The head of the table of file ids (ids.h), and what is done to it before the table is opened. */
namespace holdfast::replica::ids_file {

inline constexpr uint64_t table_magic = 0x31'30'53'44'49'46'48ull;  // "HFIDS01"
inline constexpr uint32_t table_version = 1;
inline constexpr size_t head_size = 4096;
inline constexpr size_t slot_size = 64;

/** Counters below `end` may have been given out. The head has two of these, written in turn. */
struct Limit {
  uint64_t end;
  uint32_t crc;
  uint32_t reserved;
};

struct TableHead {
  uint64_t magic;
  uint32_t version;
  uint32_t slot_size;
  uint32_t crc;  // of the fields before it
  uint32_t reserved;
  Limit limits[2];
};

inline uint32_t limit_crc(uint64_t end) {
  return crc32c(0, &end, sizeof end);
}

/** Creates a new table, which gets its final name only when it is complete. Returns 0 or errno. */
int make_table(const std::string& path);

/**
 * Moves the counter ahead to a random value, once in the life of a table. The file handles of NFS
 * clients may outlive a table and its epochs, and must not lead to the files of the next one.
 * Creates the table if it is missing. Returns 0 or errno.
 */
int randomise_counter(const std::string& path);

}  // namespace holdfast::replica::ids_file
