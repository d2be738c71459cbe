#pragma once
#include <sys/stat.h>

#include <deque>
#include <mutex>
#include <optional>
#include <unordered_map>

#include "replica/files/tree.h"
#include "replica/view/end.h"
#include "replica/view/index.h"
#include "replica/view/spool.h"
#include "replica/wire/view_faults.h"

/**
 * A view shows a secondary's files as they were at one moment, while the applier goes on.
 *
 * The applier first saves what a record would destroy, then enters it in the index, and only then
 * applies the record. The reader works in the opposite order: it reads the live file, and then
 * replaces whatever the index has. So anything that has changed before or during a read is
 * replaced, and neither thread waits for the other's disk. If the applier cannot save something, it
 * ends the view first; hence the reader's last step is to check that the view still lasts.
 */
namespace holdfast::replica {

struct ViewOptions {
  Lsn lsn = 0;                       // the moment is after this record, or as soon as possible
  bool shows_local = false;          // files that are not replicated are shown too
  uint64_t max_memory = 512u << 20;  // bytes
  size_t max_kept = 32768;           // removed files that are kept open instead of being copied
  int64_t max_lag_ms = 1000;         // how long such copying may go on while the applier is behind
  ViewFaults faults{};
};

/** Everything about a file except its names and data. */
struct Metadata {
  struct stat attributes {};
  std::vector<uint8_t> xattrs;  // as read_xattrs returns them
  std::string target;           // of a symbolic link
};

/** What the end of a view would free. */
struct ViewSpace {
  uint64_t spooled = 0, kept = 0;  // bytes that were copied, and those of removed files
  uint64_t files = 0;

  uint64_t bytes() const { return spooled + kept; }
};

class View {
 public:
  /** The view may outlive `tree`, because a takeover does not wait for its reader. */
  View(const Tree& tree, std::shared_ptr<const Ids> ids, const ViewOptions& options);

  // For any thread. None of these waits.
  /** Only the first reason counts. */
  void end(ViewEnd reason, int error = 0);
  ViewEnd ended() const { return ended_; }
  bool lasts() const { return ended_ == ViewEnd::none; }
  int error() const { return error_; }
  bool is_pinned() const { return pinned_; }
  Lsn lsn() const { return lsn_; }
  /** An eventfd that is signalled when the view is pinned, and when it ends. */
  int bell() const { return bell_.get(); }
  /** Counts the file system of one volume, or all of them. */
  ViewSpace space(std::optional<uint8_t> volume = {}) const;
  uint64_t memory() const { return memory_; }

  // For the applier (view_save.cc).
  /** Makes this the moment. The files must be exactly as the record `lsn` has left them. */
  void pin(Lsn lsn);
  /** Saves what the record will change, or ends the view. For `behind`, see Views::set_behind. */
  void before(const Record& record, const std::atomic<bool>& behind);

  // For one reader (view_read.cc). They return false if the view has ended, as any error makes it.
  /** Sets `out` to 0 if nothing has this name. */
  bool lookup(FileId folder, const std::string& name, FileId& out);
  /** Gets the sorted names in a directory, and perhaps others, for which `lookup` finds nothing. */
  bool list(FileId folder, std::vector<std::string>& out);
  /** Without `whole`, gets only the attributes. */
  bool describe(FileId id, bool whole, Metadata& out);
  /** Shortens `out` at the end of the file. */
  bool read(FileId id, uint64_t offset, std::span<uint8_t>& out);
  /** Advances `offset` to the next data or hole, but not beyond `size`. Data may include zeros. */
  bool seek(FileId id, bool data, uint64_t size, uint64_t& offset);
  /** Adds the reader's own memory to that of the view. */
  void charge(int64_t bytes);
  /** Returns false if the view takes space on a disk that is nearly full. */
  bool has_room() const;
  /** Frees everything, which may take long. The view must have ended. */
  void release();

 private:
  using Fate = ViewIndex::Fate;
  using File = ViewIndex::File;
  /** The files that one thread has used lately. */
  using OpenFiles = std::unordered_map<FileId, FileRef>;
  struct Volume {
    explicit Volume(Fd fd) : root(std::move(fd)), spool(root.get()) {}
    Fd root;
    Spool spool;
    dev_t device = 0;
    std::atomic<uint64_t> kept_bytes{0}, kept_files{0};
  };
  /** In the spool, this is followed by the xattrs and the target. */
  struct MetadataHead {
    struct stat attributes;
    uint32_t xattrs_size, target_size;
  };
  /** What a record does to the file that has a name. */
  enum class Loss { moved, unlinked, last_name };

  // view.cc
  bool check(int error);
  std::optional<File> noted(FileId id) const;
  int open(FileId id, OpenFiles& cache, FileRef& out);
  int occupant(FileId folder, const std::string& name, OpenFiles& cache, IdEntry& out,
               struct stat& attributes);
  FileId id_of(const IdEntry& found);
  static int read_metadata(const OpenFile& file, bool whole, Metadata& out);

  // view_save.cc
  void begin_saving();
  void forget_vacated();
  void save(const Record& record);
  static Loss loss_of(const Record& record);
  void save_rename(const Record& record);
  std::optional<File> save_metadata(FileId id);
  void save_name(FileId folder, std::string_view name, FileId file, bool vacates);
  void save_occupant(FileId folder, const std::string& name, Loss loss, bool vacates);
  void save_removed(FileId id, const struct stat& now);
  void save_data(FileId id, uint64_t from, uint64_t to);
  void copy(FileId id, uint64_t from, uint64_t to);
  void copy_sparse(FileId id, const OpenFile& file, uint64_t from, uint64_t to);
  void copy_piece(FileId id, const OpenFile& file, uint64_t from, uint64_t to, bool clones);
  void count_lag();

  // view_read.cc
  int read_saved(const File& file, bool whole, Metadata& out) const;

  const ViewOptions options_;
  std::shared_ptr<const Ids> ids_;
  std::deque<Volume> volumes_;
  const Fd bell_;
  std::atomic<ViewEnd> ended_{ViewEnd::none};
  std::atomic<int> error_{0};
  std::atomic<bool> pinned_{false};
  std::atomic<Lsn> lsn_;
  std::atomic<uint64_t> memory_{0};

  mutable std::mutex mutex_;  // guards the next three; never held while waiting for a disk
  std::optional<ViewIndex> index_{std::in_place, memory_};
  OpenFiles kept_;
  FileId searched_ = 0;  // the directory in which the reader is looking up a name

  OpenFiles reading_;  // belongs to the reader

  std::mutex saving_mutex_;  // held by `before`, for which `release` waits; guards the rest
  OpenFiles saving_;
  std::vector<uint8_t> buffer_;
  std::vector<std::pair<FileId, std::string>> vacated_;  // new names that the last record removed
  int64_t pinned_ns_ = 0;                                // wall time; 0 after the first record
  const std::atomic<bool>* behind_ = nullptr;
  bool is_write_ = false;  // of the present record
  int64_t lag_ns_ = 0, counted_ns_ = 0;
};

}  // namespace holdfast::replica
