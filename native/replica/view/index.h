#pragma once
#include <atomic>
#include <map>
#include <memory_resource>
#include <string>
#include <vector>

#include "replica/state/ids.h"

namespace holdfast::replica {

/** Says what has changed since the moment of a view, and where its former state is. */
class ViewIndex {
 public:
  enum class Fate : uint8_t {
    changed,
    removed,  // it has lost its last name, so later records with its id mean another file
    added,    // it is not in the view, and is noted only for as long as it exists
  };
  struct File {
    uint64_t size = 0;         // at the moment; 0 unless it is a regular file
    uint64_t metadata_at = 0;  // in the spool
    uint8_t volume = 0;
    Fate fate = Fate::changed;
  };
  /** The bytes [from, to) of a file. */
  struct Extent {
    uint64_t from, to;
    uint64_t at;  // in the spool, or `hole`
  };
  static constexpr uint64_t hole = UINT64_MAX;

  /** Adds the memory that it takes to `bytes`. */
  explicit ViewIndex(std::atomic<uint64_t>& bytes) : pages_(bytes) {}

  const File* file(FileId id) const;
  void set_file(FileId id, const File& file) { files_[id] = file; }
  void erase_file(FileId id) { files_.erase(id); }

  /** Returns the saved parts of a range, in order. */
  std::vector<Extent> extents(FileId id, uint64_t from, uint64_t to, size_t most = SIZE_MAX) const;
  /** It must not overlap another one. */
  void add_extent(FileId id, const Extent& extent);

  /** Returns the file that had a name at the moment (0 = none), or null if it is unchanged. */
  const FileId* name(FileId folder, std::string_view text) const;
  /** Does nothing if the name has changed before. */
  void add_name(FileId folder, std::string_view text, FileId file);
  void erase_name(FileId folder, std::string_view text);
  /** Appends the changed names that a directory had at the moment. */
  void former_names(FileId folder, std::vector<std::string>& out) const;

  /** Gives an id to a file that has none, because it is not replicated. */
  FileId local_id(IdEntry entry);
  bool local_entry(FileId id, IdEntry& out) const;

 private:
  /** Takes memory from the kernel, which gets all of it back. The heap would keep it locked. */
  class Pages final : public std::pmr::memory_resource {
   public:
    explicit Pages(std::atomic<uint64_t>& bytes) : bytes_(bytes) {}

   private:
    void* do_allocate(size_t size, size_t) override;
    void do_deallocate(void* memory, size_t size, size_t) override;
    bool do_is_equal(const memory_resource& other) const noexcept override {
      return this == &other;
    }
    std::atomic<uint64_t>& bytes_;
  };
  using Name = std::pair<uint64_t, std::string_view>;
  struct NameOrder {
    using is_transparent = void;
    bool operator()(const Name& a, const Name& b) const { return a < b; }
  };
  using Names = std::pmr::map<std::pair<uint64_t, std::pmr::string>, FileId, NameOrder>;
  struct Rest {
    uint64_t to, at;
  };

  Pages pages_;
  std::pmr::unsynchronized_pool_resource pool_{{.max_blocks_per_chunk = 16384}, &pages_};
  std::pmr::map<FileId, File> files_{&pool_};
  std::pmr::map<std::pair<FileId, uint64_t>, Rest> extents_{&pool_};
  Names names_{&pool_};
  Names local_ids_{&pool_};  // by volume and handle
  std::pmr::map<FileId, IdEntry> local_entries_{&pool_};
};

}  // namespace holdfast::replica
