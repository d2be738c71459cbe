#pragma once
#include <mutex>
#include <vector>

#include "replica/send/link.h"
#include "replica/wire/log.h"

/**
 * The log of a primary that has distant copies. Each change goes to the main link and then, in the
 * same order, to the stream of each distant copy. All waits concern the main link only. The
 * statements of a resync or a comparison do not pass through here: they go straight to the link
 * that needs them.
 */
namespace holdfast::replica {

class Fanout final : public Log {
 public:
  /** All links must outlive this object. */
  Fanout(Link& main, std::vector<Link*> distant) : main_(main), distant_(std::move(distant)) {}

  bool reserve(size_t bytes, const Waiter& ready) override { return main_.reserve(bytes, ready); }
  void release(size_t bytes) override { main_.release(bytes); }
  Lsn append(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload) override {
    return append_noting(kind, flags, file, payload, nullptr);
  }
  Lsn append_noting(Kind kind, uint16_t flags, FileId file, std::span<const iovec> payload,
                    uint64_t* early) override;
  Lsn last() const override { return main_.last(); }
  uint64_t allowed_rate() const override { return main_.allowed_rate(); }
  void push() override;
  bool sync(Lsn lsn, const Waiter& waiter) override { return main_.sync(lsn, waiter); }
  void expect_sync(Lsn lsn) override { main_.expect_sync(lsn); }
  bool strict() const override { return main_.strict(); }
  bool receipt(Lsn lsn, const Waiter& waiter) override { return main_.receipt(lsn, waiter); }
  bool peer_space(uint32_t volume, uint64_t& blocks, uint64_t& free_blocks, uint32_t& block_size,
                  uint64_t& files, uint64_t& free_files) override {
    return main_.peer_space(volume, blocks, free_blocks, block_size, files, free_files);
  }
  void local_failed(int error, const char* call) override { main_.local_failed(error, call); }

  /** Tells each distant copy, between two changes, where the main stream is (Link::reached). */
  void compare_streams();

 private:
  Link& main_;
  const std::vector<Link*> distant_;
  std::mutex mutex_;  // locked before any mutex of a link
};

}  // namespace holdfast::replica
