#include "replica/view/view_server.h"

#include <dirent.h>
#include <fcntl.h>

#include <cerrno>
#include <climits>
#include <cstring>

namespace holdfast::replica {
namespace {

constexpr uint64_t valid_seconds = 365 * 24 * 3600;

}  // namespace

template <typename Body>
Body ViewServer::Call::get() const {
  Body out;
  std::memcpy(&out, body.data(), sizeof out);
  return out;
}

// An overlay needs file handles to keep hard links together.
ViewServer::ViewServer(View& view, uint8_t volume, Fd fuse)
    : view_(view),
      session_(volume, std::move(fuse), "", {.exported = true, .silent_opens = true}, turns_) {
  if (fcntl(fd(), F_SETFL, O_NONBLOCK) != 0) view_.end(ViewEnd::failure, errno);
}

void ViewServer::serve(std::span<uint8_t> buffer) {
  const ssize_t size = ::read(fd(), buffer.data(), buffer.size());
  if (size < 0 && (errno == EAGAIN || errno == EINTR || errno == ENOENT)) return;
  Call call{{}, 0, buffer.subspan(sizeof call.head)};
  if (size < ssize_t(sizeof call.head))
    return view_.end(ViewEnd::failure, size < 0 ? errno : EPROTO);
  std::memcpy(&call.head, buffer.data(), sizeof call.head);
  call.file = session_.file_of(call.head.nodeid);
  if (call.head.opcode != FUSE_INIT) return dispatch(call);
  const int error = session_.answer_init(buffer.data(), size_t(size), nullptr);
  if (error != 0 && error != EAGAIN) view_.end(ViewEnd::failure, error);
}

void ViewServer::dispatch(const Call& call) {
  switch (call.head.opcode) {
    case FUSE_LOOKUP:
      return lookup(call);
    case FUSE_GETATTR:
      return get_attributes(call);
    case FUSE_READLINK:
      return read_link(call);
    case FUSE_GETXATTR:
    case FUSE_LISTXATTR:
      return get_xattrs(call);
    case FUSE_READ:
      return read(call);
    case FUSE_LSEEK:
      return seek(call);
    case FUSE_OPENDIR: {
      fuse_open_out out{};
      out.fh = ++last_handle_;
      return session_.answer(call.head.unique, &out, sizeof out);
    }
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
      return read_folder(call);
    case FUSE_RELEASEDIR:
      return close_folder(call);
    case FUSE_STATFS:
      return get_space(call);
    case FUSE_IOCTL:
      return session_.answer(call.head.unique, ENOTTY);
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
      return;
    default:
      // After this answer, the kernel opens, flushes and syncs files without asking.
      return session_.answer(call.head.unique, ENOSYS);
  }
}

/** Leaves the node 0 if nothing has this name. Returns false if the view has ended. */
bool ViewServer::find(FileId folder, const std::string& name, fuse_entry_out& out) {
  out.entry_valid = out.attr_valid = valid_seconds;
  FileId id = folder;
  // Only a listing gets here with "..", and the kernel takes no more than its type from that.
  if (name != "." && name != ".." && !view_.lookup(folder, name, id)) return false;
  if (id == 0) return true;
  Metadata file;
  if (!view_.describe(id, false, file)) return false;
  out.nodeid = session_.node_of(id);
  fill_attributes(file.attributes, out.attr);
  return true;
}

void ViewServer::lookup(const Call& call) {
  const std::string name = call.text();
  // Only the handle of a directory that the kernel has forgotten leads to this question.
  if (name == "..") return session_.answer(call.head.unique, ESTALE);
  fuse_entry_out out{};
  if (find(call.file, name, out)) session_.answer(call.head.unique, &out, sizeof out);
}

void ViewServer::get_attributes(const Call& call) {
  Metadata file;
  if (!view_.describe(call.file, false, file)) return;
  fuse_attr_out out{};
  out.attr_valid = valid_seconds;
  fill_attributes(file.attributes, out.attr);
  session_.answer(call.head.unique, &out, sizeof out);
}

void ViewServer::read_link(const Call& call) {
  Metadata file;
  if (!view_.describe(call.file, true, file)) return;
  session_.answer(call.head.unique, file.target.data(), file.target.size());
}

/** Answers with the value of one attribute, or with the names of all. */
void ViewServer::get_xattrs(const Call& call) {
  Metadata file;
  if (!view_.describe(call.file, true, file)) return;
  const auto in = call.get<fuse_getxattr_in>();
  const bool lists = call.head.opcode == FUSE_LISTXATTR;
  bool found = lists;
  std::string text;
  std::string_view name;
  for (std::span<const uint8_t> left = file.xattrs, value; next_xattr(left, name, value);) {
    if (lists && (call.head.uid == 0 || !name.starts_with("trusted."))) {
      text.append(name).push_back('\0');
    } else if (!lists && name == call.text(sizeof in)) {
      text.append(reinterpret_cast<const char*>(value.data()), value.size());
      found = true;
    }
  }
  const fuse_getxattr_out size{uint32_t(text.size()), 0};
  if (!found) return session_.answer(call.head.unique, ENODATA);
  if (in.size == 0) return session_.answer(call.head.unique, &size, sizeof size);
  if (in.size < text.size()) return session_.answer(call.head.unique, ERANGE);
  session_.answer(call.head.unique, text.data(), text.size());
}

void ViewServer::read(const Call& call) {
  const auto in = call.get<fuse_read_in>();
  if (in.size > call.body.size()) return view_.end(ViewEnd::failure, EPROTO);
  std::span<uint8_t> data = call.body.first(in.size);
  if (view_.read(call.file, in.offset, data))
    session_.answer(call.head.unique, data.data(), data.size());
}

void ViewServer::seek(const Call& call) {
  const auto in = call.get<fuse_lseek_in>();
  Metadata file;
  if (!view_.describe(call.file, false, file)) return;
  const auto size = uint64_t(file.attributes.st_size);
  const bool data = in.whence == SEEK_DATA;
  fuse_lseek_out out{in.offset};
  if (!view_.seek(call.file, data, size, out.offset)) return;
  if ((data ? out.offset : in.offset) >= size) return session_.answer(call.head.unique, ENXIO);
  session_.answer(call.head.unique, &out, sizeof out);
}

void ViewServer::read_folder(const Call& call) {
  const auto in = call.get<fuse_read_in>();
  auto& [names, bytes] = listings_[in.fh];
  if (names.empty()) {
    if (!view_.list(call.file, names)) return;
    names.insert(names.begin(), {".", ".."});
    for (const std::string& name : names) bytes += int64_t(sizeof name + name.size());
    view_.charge(bytes);
  }
  const size_t entry_size = call.head.opcode == FUSE_READDIRPLUS ? sizeof(fuse_entry_out) : 0;
  std::string out;
  for (uint64_t i = in.offset; i < names.size(); i++) {
    const std::string& name = names[i];
    const size_t end = out.size() + entry_size + FUSE_DIRENT_ALIGN(FUSE_NAME_OFFSET + name.size());
    if (end > in.size) break;
    fuse_entry_out entry{};
    if (!find(call.file, name, entry)) return;
    if (entry.nodeid == 0) continue;
    const fuse_dirent head{entry.attr.ino, i + 1, uint32_t(name.size()), IFTODT(entry.attr.mode)};
    out.append(reinterpret_cast<const char*>(&entry), entry_size);
    out.append(reinterpret_cast<const char*>(&head), FUSE_NAME_OFFSET).append(name).resize(end);
  }
  session_.answer(call.head.unique, out.data(), out.size());
}

void ViewServer::close_folder(const Call& call) {
  if (const auto closed = listings_.extract(call.get<fuse_release_in>().fh))
    view_.charge(-closed.mapped().bytes);
  session_.answer(call.head.unique, 0);
}

/** A view has no size of its own, and no room for anything. */
void ViewServer::get_space(const Call& call) {
  fuse_statfs_out out{};
  out.st.bsize = out.st.frsize = 4096;
  out.st.namelen = NAME_MAX;
  session_.answer(call.head.unique, &out, sizeof out);
}

}  // namespace holdfast::replica
