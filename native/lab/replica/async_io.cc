#include "async_io.h"

#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <vector>

#include "tool.h"

namespace holdfast::replica_tool {

Aio::Aio() {
  require(syscall(SYS_io_setup, depth, &context_) == 0, "io_setup");
}

Aio::~Aio() {
  syscall(SYS_io_destroy, context_);
}

void Aio::submit(std::span<const AsyncRequest> requests) {
  constexpr uint16_t opcodes[] = {IOCB_CMD_PWRITE, IOCB_CMD_FSYNC, IOCB_CMD_FDSYNC};
  std::vector<iocb> blocks(requests.size());
  std::vector<iocb*> list;
  for (const AsyncRequest& request : requests) {
    iocb& block = blocks[list.size()];
    block.aio_lio_opcode = opcodes[request.kind];
    block.aio_fildes = static_cast<uint32_t>(request.fd);
    block.aio_buf = reinterpret_cast<uintptr_t>(request.data);
    block.aio_nbytes = request.size;
    block.aio_offset = static_cast<int64_t>(request.offset);
    block.aio_rw_flags = request.flags;
    block.aio_data = request.tag;
    list.push_back(&block);
  }
  const long taken = syscall(SYS_io_submit, context_, list.size(), list.data());
  require(taken == std::ssize(list), "io_submit");
}

Completion Aio::next() {
  io_event event{};
  while (syscall(SYS_io_getevents, context_, 1L, 1L, &event, nullptr) != 1) {
    require(errno == EINTR, "io_getevents");
  }
  return {event.data, event.res};
}

Uring::Uring() : fd_(static_cast<int>(syscall(SYS_io_uring_setup, depth, &layout_))) {
  require(fd_.valid(), "io_uring_setup");
  const auto map = [this](size_t size, off_t offset) {
    void* memory = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd_.get(), offset);
    require(memory != MAP_FAILED, "mmap of io_uring");
    return std::span(static_cast<uint8_t*>(memory), size);
  };
  rings_ = map(std::max(layout_.sq_off.array + layout_.sq_entries * sizeof(uint32_t),
                        layout_.cq_off.cqes + layout_.cq_entries * sizeof(io_uring_cqe)),
               IORING_OFF_SQ_RING);
  entries_ = map(layout_.sq_entries * sizeof(io_uring_sqe), IORING_OFF_SQES);
}

Uring::~Uring() {
  for (const auto memory : {rings_, entries_}) munmap(memory.data(), memory.size());
}

void Uring::submit(std::span<const AsyncRequest> requests) {
  const std::atomic_ref tail(*at<uint32_t>(layout_.sq_off.tail));
  for (const AsyncRequest& request : requests) {
    const uint32_t slot = tail % layout_.sq_entries;
    io_uring_sqe& entry = reinterpret_cast<io_uring_sqe*>(entries_.data())[slot];
    entry = {};
    entry.opcode = request.kind == AsyncRequest::write ? IORING_OP_WRITE : IORING_OP_FSYNC;
    entry.fd = request.fd;
    entry.addr = reinterpret_cast<uintptr_t>(request.data);
    entry.len = request.size;
    entry.off = request.offset;
    entry.rw_flags = request.flags;
    if (request.kind == AsyncRequest::fdatasync) entry.fsync_flags = IORING_FSYNC_DATASYNC;
    entry.user_data = request.tag;
    at<uint32_t>(layout_.sq_off.array)[slot] = slot;
    tail++;
  }
  const long taken = syscall(SYS_io_uring_enter, fd_.get(), requests.size(), 0, 0, nullptr, 0L);
  require(taken == std::ssize(requests), "io_uring_enter");
}

Completion Uring::next() {
  const std::atomic_ref head(*at<uint32_t>(layout_.cq_off.head));
  const std::atomic_ref tail(*at<uint32_t>(layout_.cq_off.tail));
  while (head == tail) {
    const long got =
        syscall(SYS_io_uring_enter, fd_.get(), 0, 1, IORING_ENTER_GETEVENTS, nullptr, 0L);
    require(got >= 0 || errno == EINTR, "io_uring_enter");
  }
  const io_uring_cqe& entry = at<io_uring_cqe>(layout_.cq_off.cqes)[head % layout_.cq_entries];
  const Completion completion{entry.user_data, entry.res};
  head++;
  return completion;
}

}  // namespace holdfast::replica_tool
