#pragma once
#include <array>
#include <cstring>
#include <span>
#include <type_traits>

#include "replica/wire/frames.h"
#include "replica/wire/tls.h"

/** Sends and receives frames (frames.h) over a TLS connection. Both servers use the same class. */
namespace holdfast::replica {

/** The largest body of a frame other than `records`. */
inline constexpr size_t max_control = 64 * 1024;
/**
 * How many bytes may wait to be sent, besides borrowed records. A peer that reads nothing is
 * disconnected when this is reached.
 */
inline constexpr size_t max_waiting = 4 * max_control;

/**
 * Any number of threads may send. Only one thread may receive: it polls fd() for POLLIN (and for
 * POLLOUT while `sending()` is true), then calls `next` until that returns `blocked`.
 */
class Channel {
 public:
  Channel() = default;
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  /** See TlsStream::start. */
  Result<bool> start(const TlsIdentity& identity, Fd socket, TlsStream::Side side,
                     const SocketOptions& options, int64_t deadline_ns, int cancel) {
    return stream_.start(identity, std::move(socket), side, options, deadline_ns, cancel);
  }
  void begin(const TlsIdentity& identity, Fd socket, TlsStream::Side side,
             const SocketOptions& options) {
    stream_.begin(identity, std::move(socket), side, options);
  }
  Io shake_hands() { return stream_.shake_hands(); }
  short handshake_events() const { return stream_.handshake_events(); }

  int fd() const { return stream_.fd(); }

  /**
   * Queues a small frame, copying its body, and sends as much as the socket takes. `blocked`: a
   * later call sends the rest, or `flush` once the socket is writable. `closed` with ENOBUFS: too
   * much was waiting.
   */
  Io post(Frame type, const void* body = nullptr, size_t size = 0);
  template <typename T>
  Io post(Frame type, const T& body) {
    static_assert(std::is_trivially_copyable_v<T>);
    return post(type, &body, sizeof body);
  }

  /**
   * Sends a `records` frame without copying its body, followed directly by a barrier if `barrier`
   * is not 0. Call it only while `sending()` is false. The records must not change until a call
   * returns `done` or the connection is closed.
   */
  Io send_records(std::span<const uint8_t> records, Lsn barrier);

  /** Sends whatever is still queued. */
  Io flush();
  /** True while data waits for the socket to become writable. */
  bool sending() const { return sending_.load(std::memory_order_acquire); }

  /**
   * Reads the next frame and sets `head`. The whole body is then in control(), except for a
   * `records` frame, whose body must be read with `records` before the next call. `closed` with
   * EPROTO: the type or size was invalid.
   */
  Io next(FrameHead& head);
  /** The body of the frame that `next` returned, valid until the next call. */
  std::span<const uint8_t> control() const { return {control_.data(), control_size_}; }
  /** Copies the body to `out`. Returns false if the sizes differ. */
  template <typename T>
  bool body(T& out) const {
    static_assert(std::is_trivially_copyable_v<T>);
    if (control_size_ != sizeof(T)) return false;
    std::memcpy(&out, control_.data(), sizeof(T));
    return true;
  }
  /** Bytes of the current `records` frame that have not been read yet. */
  size_t records_left() const { return records_left_; }
  /**
   * Reads up to `size` of these bytes straight into `to`. `done`: `got` is how many were read, at
   * least one if any were left.
   */
  Io records(uint8_t* to, size_t size, size_t& got);

  /**
   * Waits until `deadline_ns` for the next frame; used for `hello` and `welcome`. Returns 0,
   * ETIMEDOUT, ECANCELED if `cancel` became readable, or the error that closed the connection.
   */
  int await(FrameHead& head, int64_t deadline_ns, int cancel);

  /** See TlsStream. */
  void shut(int error) { stream_.shut(error); }
  int error() const { return stream_.error(); }
  /** Plaintext bytes in each direction. */
  uint64_t bytes_sent() const { return bytes_sent_.load(std::memory_order_relaxed); }
  uint64_t bytes_received() const { return bytes_received_.load(std::memory_order_relaxed); }

 private:
  bool queue(Frame type, const void* body, size_t size);
  Io flush_locked();
  Io fill(uint8_t* to, size_t size, size_t& have);

  TlsStream stream_;

  std::mutex send_mutex_;
  std::vector<uint8_t> before_;  // frames to send first
  size_t before_at_ = 0;
  std::span<const uint8_t> borrowed_;  // records to send next, in the caller's memory
  std::vector<uint8_t> after_;         // frames queued meanwhile, to send last
  std::atomic<bool> sending_{false};
  std::atomic<uint64_t> bytes_sent_{0};

  // this and all fields below belong to the reading thread
  std::array<uint8_t, sizeof(FrameHead)> head_{};
  size_t head_have_ = 0;
  FrameHead now_{};  // head of the current frame, valid once head_have_ is complete
  std::vector<uint8_t> control_;
  size_t control_have_ = 0;
  size_t control_size_ = 0;
  size_t records_left_ = 0;
  std::atomic<uint64_t> bytes_received_{0};
};

}  // namespace holdfast::replica
