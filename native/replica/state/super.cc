#include "replica/state/super.h"

#include <unistd.h>

#include <bit>
#include <cerrno>
#include <cstring>
#include <type_traits>

#include "replica/state/disk.h"

namespace holdfast::replica {
namespace {

// The two digits are the version of the whole state folder, because the superblock is opened before
// its other files. All versions keep the size of a slot and the places of `magic` and `crc`.
constexpr uint64_t slot_magic = 0x3130'5055'5346'4448;    // "HDFSUP01"
constexpr uint64_t sealed_magic = 0x3230'5055'5346'4448;  // "HDFSUP02", only with a seal
constexpr size_t magic_letters = 6;
constexpr uint64_t slots = 2;
static_assert(std::endian::native == std::endian::little);

struct Slot {
  uint64_t magic;
  uint64_t sequence;  // the slot is at index sequence % 2
  uint32_t crc;       // CRC-32C of the whole slot, computed with 0 here
  uint32_t node;
  uint8_t set[16];
  uint64_t epoch;
  uint32_t state;
  uint32_t required_peer;
  uint32_t role;
  uint32_t clean;
  uint64_t cursor;
  Tail checkpoint;
  Tail last;
  uint32_t history_size;
  uint32_t reserved;
  EpochStart history[max_history];
  Tail base;
  uint64_t resync;
  uint32_t base_state;
  uint32_t padding;
  Seal seal;
  uint8_t rest[840];
};
static_assert(sizeof(Slot) == disk_block && std::has_unique_object_representations_v<Slot>);

uint32_t crc_of(const Slot& slot) {
  Slot copy = slot;
  copy.crc = 0;
  return crc32c(0, &copy, sizeof copy);
}

void encode(const SuperState& state, const Seal& seal, uint64_t sequence, Slot& slot) {
  slot = Slot{};
  slot.magic = seal.id == 0 ? slot_magic : sealed_magic;
  slot.seal = seal;
  slot.sequence = sequence;
  slot.node = state.node;
  std::memcpy(slot.set, state.set, sizeof slot.set);
  slot.epoch = state.epoch;
  slot.state = static_cast<uint32_t>(state.state);
  slot.required_peer = state.required_peer;
  slot.role = state.role;
  slot.clean = state.clean;
  slot.cursor = state.checkpoint.cursor;
  slot.checkpoint = state.checkpoint.tail;
  slot.last = state.last;
  slot.history_size = state.history_size;
  std::memcpy(slot.history, state.history, sizeof slot.history);
  slot.base = state.base;
  slot.resync = state.resync;
  slot.base_state = state.base_state;
  slot.crc = crc_of(slot);
}

bool whole(const Slot& slot, uint64_t index) {
  return (slot.magic == slot_magic || slot.magic == sealed_magic) && slot.crc == crc_of(slot) &&
         slot.sequence % slots == index &&
         slot.state <= static_cast<uint32_t>(DiskState::inconsistent) && slot.required_peer <= 1 &&
         slot.role <= 2 && slot.clean <= 1 && slot.history_size <= max_history &&
         slot.base_state <= static_cast<uint32_t>(DiskState::inconsistent);
}

/** Returns true for an intact slot that a later version has written. */
bool is_newer(const Slot& slot) {
  return std::memcmp(&slot.magic, &slot_magic, magic_letters) == 0 &&
         std::memcmp(&slot.magic, &sealed_magic, sizeof sealed_magic) > 0 &&
         slot.crc == crc_of(slot);
}

SuperState decode(const Slot& slot) {
  SuperState state;
  state.node = slot.node;
  std::memcpy(state.set, slot.set, sizeof state.set);
  state.epoch = slot.epoch;
  state.state = static_cast<DiskState>(slot.state);
  state.required_peer = slot.required_peer;
  state.role = slot.role;
  state.clean = slot.clean;
  state.checkpoint = {slot.cursor, slot.checkpoint};
  state.last = slot.last;
  state.history_size = slot.history_size;
  std::memcpy(state.history, slot.history, sizeof state.history);
  state.base = slot.base;
  state.resync = slot.resync;
  state.base_state = slot.base_state;
  return state;
}

/**
 * Reads or writes the last block of an existing file. It avoids the page cache, because a large
 * page could also hold records, and bring back their former contents.
 */
template <typename Transfer>
int transfer_last_block(const std::string& path, const AlignedBuffer& block, Transfer transfer) {
  if (access(path.c_str(), F_OK) != 0) return errno;
  const Result<DurableFile> file = open_durable(path, 0, nullptr);
  if (!file.ok()) return file.error;
  return transfer(file.value.fd.get(), block.data(), disk_block, file.value.size - disk_block);
}

}  // namespace

int Seal::check(const std::string& journal) const {
  const AlignedBuffer block(disk_block);
  if (const int error = transfer_last_block(journal, block, read_at); error != 0) return error;
  Seal found;
  std::memcpy(&found, block.data(), sizeof found);
  if (planted_faults() != nullptr && planted_faults()->seal_ignored) return 0;
  // The journal gets each count first, so a crash can leave it one ahead.
  return found.id == id && (found.count == count || found.count == count + 1) ? 0 : ESTALE;
}

int Seal::write(const std::string& journal) const {
  const AlignedBuffer block(disk_block);
  std::memcpy(block.data(), this, sizeof *this);
  return transfer_last_block(journal, block, write_at);
}

Result<bool> Super::open(const std::string& path) {
  AlignedBuffer buffer(slots * disk_block);
  Slot slot;
  // An even number, because it goes into the first slot, which `open_durable` writes in a new file.
  encode(SuperState(), Seal(), slots, slot);
  std::memcpy(buffer.data(), &slot, sizeof slot);
  Result<DurableFile> file = open_durable(path, slots * disk_block, buffer.data());
  if (!file.ok()) return Result<bool>::failure(file.error, file.call);
  if (file.value.size != slots * disk_block) return Result<bool>::failure(EBADMSG, "fstat");
  const int error = read_at(file.value.fd.get(), buffer.data(), buffer.size(), 0);
  if (error != 0) return Result<bool>::failure(error, "pread");
  uint64_t newest = 0;
  SuperState found;
  for (uint64_t index = 0; index < slots; index++) {
    std::memcpy(&slot, buffer.data() + index * disk_block, sizeof slot);
    // The other slot may still have our format, but what it says is not true any more.
    if (is_newer(slot)) return Result<bool>::failure(EMEDIUMTYPE, "read");
    if (!whole(slot, index) || slot.sequence <= newest) continue;
    newest = slot.sequence;
    found = decode(slot);
    seal_ = slot.seal;
  }
  if (newest == 0) return Result<bool>::failure(EBADMSG, "read");
  state_ = found;
  sequence_ = newest;
  journal_ = path.substr(0, path.rfind('/') + 1) + "journal";
  fd_ = std::move(file.value.fd);
  return Result<bool>::success(file.value.made);
}

int Super::save(const SuperState& state) {
  // No other save touches the journal's device, so that its failure can still be recorded.
  const bool advances =
      seal_.id != 0 && needs_journal(state) &&
      (!needs_journal(state_) || state.checkpoint.cursor != state_.checkpoint.cursor);
  if (!advances) return write(state, seal_);
  const Seal next{seal_.id, seal_.count + 1};
  int error = seal_.check(journal_);
  if (error == 0) error = next.write(journal_);
  return error == 0 ? write(state, next) : error;
}

int Super::save_seal(const Seal& seal) {
  // An older version judges by both slots.
  const int error = write(state_, seal);
  return error == 0 ? write(state_, seal) : error;
}

int Super::write(const SuperState& state, const Seal& seal) {
  if (state.history_size > max_history) return EINVAL;
  AlignedBuffer buffer(disk_block);
  Slot slot;
  encode(state, seal, sequence_ + 1, slot);
  std::memcpy(buffer.data(), &slot, sizeof slot);
  const uint64_t offset = (sequence_ + 1) % slots * disk_block;
  const int error = write_at(fd_.get(), buffer.data(), disk_block, offset);
  // The state is not durable. The next attempt uses the same slot, and the other slot still counts.
  if (error != 0) return error;
  sequence_++;
  state_ = state;
  seal_ = seal;
  return 0;
}

}  // namespace holdfast::replica
