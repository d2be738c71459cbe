#pragma once
#include <map>

#include "replica/serve/session.h"
#include "replica/view/view.h"

namespace holdfast::replica {

/**
 * Serves one directory of a view as a read-only FUSE file system. Nothing in it ever changes, so
 * the kernel may cache everything. Once the view has ended, no request is answered, not even with
 * an error: a backup program would skip that file and commit the rest.
 */
class ViewServer {
 public:
  ViewServer(View& view, uint8_t volume, Fd fuse);

  int fd() const { return session_.fd(); }
  /** Answers a request, if there is one. `buffer` has `call_bytes`. */
  void serve(std::span<uint8_t> buffer);

 private:
  struct Call {
    fuse_in_header head;
    FileId file;
    std::span<uint8_t> body;  // what follows the head; the answer may overwrite it

    template <typename Body>
    Body get() const;
    const char* text(size_t at = 0) const { return reinterpret_cast<const char*>(&body[at]); }
  };
  struct Listing {
    std::vector<std::string> names;
    int64_t bytes = 0;
  };

  void dispatch(const Call& call);
  bool find(FileId folder, const std::string& name, fuse_entry_out& out);
  void lookup(const Call& call);
  void get_attributes(const Call& call);
  void read_link(const Call& call);
  void get_xattrs(const Call& call);
  void read(const Call& call);
  void seek(const Call& call);
  void read_folder(const Call& call);
  void close_folder(const Call& call);
  void get_space(const Call& call);

  View& view_;
  Turns turns_;  // never started, because nobody writes
  Session session_;
  std::map<uint64_t, Listing> listings_;  // by the handles of open directories
  uint64_t last_handle_ = 0;
};

}  // namespace holdfast::replica
