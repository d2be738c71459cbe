// Passes each request to the operation that handles it.

#include "replica/serve/file_server.h"

namespace holdfast::replica {

Handled FileServer::handle(Call& call) {
  if (call.again) {
    if (!call.waited) again.fetch_add(1, std::memory_order_relaxed);
    if (call.left == nullptr && answer_left(call)) return Handled::yes;
  }
  switch (call.head.opcode) {
    case FUSE_LOOKUP:
      return op_lookup(call);
    case FUSE_FORGET:
      return op_forget(call);
    case FUSE_BATCH_FORGET:
      return op_batch_forget(call);
    case FUSE_GETATTR:
      return op_getattr(call);
    case fuse_op_statx:
      return op_statx(call);
    case FUSE_SETATTR:
      return op_setattr(call);
    case FUSE_READLINK:
      return op_readlink(call);
    case FUSE_SYMLINK:
      return op_symlink(call);
    case FUSE_MKNOD:
      return op_mknod(call);
    case FUSE_MKDIR:
      return op_mkdir(call);
    case FUSE_CREATE:
      return op_create(call);
    case fuse_op_tmpfile:
      return op_tmpfile(call);
    case FUSE_UNLINK:
    case FUSE_RMDIR:
      return op_unlink(call);
    case FUSE_RENAME:
    case FUSE_RENAME2:
      return op_rename(call);
    case FUSE_LINK:
      return op_link(call);
    case FUSE_OPEN:
      return op_open(call);
    case FUSE_READ:
      return op_read(call);
    case FUSE_WRITE:
      return op_write(call);
    case FUSE_STATFS:
      return op_statfs(call);
    case FUSE_RELEASE:
    case FUSE_RELEASEDIR:
      return op_release(call);
    case FUSE_FSYNC:
    case FUSE_FSYNCDIR:
      return op_fsync(call);
    case FUSE_SETXATTR:
      return op_setxattr(call);
    case FUSE_GETXATTR:
      return op_getxattr(call);
    case FUSE_LISTXATTR:
      return op_listxattr(call);
    case FUSE_REMOVEXATTR:
      return op_removexattr(call);
    case FUSE_OPENDIR:
      return op_opendir(call);
    case FUSE_READDIR:
    case FUSE_READDIRPLUS:
      return op_readdir(call);
    case FUSE_FALLOCATE:
      return op_fallocate(call);
    case FUSE_LSEEK:
      return op_lseek(call);
    case FUSE_COPY_FILE_RANGE:
    case fuse_op_copy_file_range_64:
      // These do not say whether the target was opened with O_SYNC. After ENOSYS, the kernel copies
      // by reads and writes, which do.
      return fail(call, ENOSYS), Handled::yes;
    case FUSE_INIT:
      call.session->answer_init(call.body - sizeof call.head, call.head.len, shared);
      return Handled::yes;
    case FUSE_INTERRUPT:
      // An operation under way ends by itself, and a change is not undone.
      return Handled::yes;
    case FUSE_DESTROY:
      return finish(call, 0, {}), Handled::yes;
    case FUSE_FLUSH:
      // Sent at each close. Every write was accepted when it arrived, so there is nothing left to
      // do. ENOSYS tells the kernel not to send this request again; it still writes back what was
      // changed through a mapping (fuse_flush).
    default:
      return fail(call, ENOSYS), Handled::yes;
  }
}

}  // namespace holdfast::replica
