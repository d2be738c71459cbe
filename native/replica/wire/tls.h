#pragma once
#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/fd.h"
#include "common/result.h"
#include "common/tls_identity.h"
#include "replica/wire/member_watch.h"

struct ssl_st;
struct x509_store_ctx_st;

/**
 * TLS 1.3 (RFC 8446) between the two servers of a mirror, using OpenSSL 3. OpenSSL works in memory
 * only; this code sends and receives the ciphertext, outside the lock around the SSL object. So one
 * thread may read while another writes, and neither waits for the other's system call.
 */
namespace holdfast::replica {

enum class Io {
  done,
  blocked,  // poll, then call again
  closed,   // the connection has ended; error() says why
};

using holdfast::TlsFiles;
using holdfast::TlsIdentity;

/** Options for the underlying socket. */
struct SocketOptions {
  int64_t send_timeout_ms = 30000;  // for unacknowledged data (TCP_USER_TIMEOUT) and keepalive
  int send_buffer = 0;              // SO_SNDBUF in bytes; 0 = 2 MiB
};

/**
 * A TLS connection on a non-blocking socket. One thread may call `read` while another calls `write`
 * or `flush`.
 */
class TlsStream {
 public:
  enum class Side { client, server };

  TlsStream();
  ~TlsStream();
  TlsStream(const TlsStream&) = delete;
  TlsStream& operator=(const TlsStream&) = delete;

  /**
   * Takes a connected socket and completes the handshake before `deadline_ns` (boot_ns). Both sides
   * must present a certificate of the authority, and the member list must admit the peer. Fails
   * with ETIMEDOUT, ECANCELED if `cancel` (a descriptor, or -1) became readable, EKEYREJECTED if a
   * certificate was not accepted, or EPROTO if the other side does not speak TLS 1.3. If the peer
   * later leaves the list, the connection ends with EKEYREVOKED.
   */
  Result<bool> start(const TlsIdentity& identity, Fd socket, Side side,
                     const SocketOptions& options, int64_t deadline_ns, int cancel);

  /** Takes a socket like `start`, but leaves the handshake to `shake_hands`. */
  void begin(const TlsIdentity& identity, Fd socket, Side side, const SocketOptions& options);
  /** Continues the handshake without waiting. `blocked`: poll for `handshake_events`. */
  Io shake_hands();
  short handshake_events() const;

  /** The socket, for use with poll(2). It still belongs to this object. */
  int fd() const { return socket_.get(); }

  /**
   * Encrypts the parts and sends them. `taken` is the number of bytes whose memory may be reused.
   * Small adjacent parts share a TLS record; runs of 16 KiB or more are encrypted without being
   * copied first. `blocked`: wait for POLLOUT, then pass the rest, or call `flush` if everything
   * was taken.
   */
  Io write(const iovec* parts, size_t count, size_t& taken);
  /** Sends what was taken but not sent yet. */
  Io flush() {
    size_t taken = 0;
    return write(nullptr, 0, taken);
  }

  /** Reads between 1 and `size` bytes. `blocked`: wait for POLLIN. */
  Io read(uint8_t* to, size_t size, size_t& got);

  /**
   * Renews the sending key after this many records (RFC 8446 §4.6.3). Call it before the first
   * `write`.
   */
  void renew_key_after(uint64_t records) { records_per_key_ = records; }

  /** Ends the connection: calls in other threads return `closed`. May be called from any thread. */
  void shut(int error);
  /**
   * The errno that closed the connection. EPROTO and EBADMSG mean that the data received was not
   * TLS or had been tampered with.
   */
  int error() const { return error_.load(std::memory_order_acquire); }

 private:
  friend struct TlsBio;

  Io fail(int error);
  Io send_pending();
  int receive();
  bool encrypt(const uint8_t* bytes, size_t size);
  bool encrypt_some(const iovec* parts, size_t count, size_t& taken);
  static int verify_member(int is_valid, x509_store_ctx_st* store);

  Fd socket_;
  std::atomic<int> error_{0};

  std::mutex mutex_;  // guards ssl_ and out_
  ssl_st* ssl_ = nullptr;
  std::vector<uint8_t> out_;  // ciphertext made by OpenSSL, to be sent
  /**
   * RFC 8446 §5.5 allows 2^24.5 records under one AES-GCM key. The key is renewed well before that.
   */
  uint64_t records_per_key_ = 1u << 22;
  uint64_t key_records_ = 0;    // records written with the current key
  std::vector<uint8_t> stage_;  // collects small parts into one record

  std::vector<uint8_t> sending_;  // ciphertext being sent; belongs to the writing thread
  size_t sent_ = 0;

  std::vector<uint8_t> in_;  // received ciphertext; belongs to the reading thread
  size_t in_at_ = 0;
  size_t in_end_ = 0;
  bool drained_ = false;  // the last recv emptied the socket's buffer

  std::string ca_file_;
  Certified peer_;
  std::optional<MemberWatch> watch_;  // comes last, so that it ends before the socket is closed
};

/**
 * Connects to "ADDR:PORT" or "[ADDR6]:PORT" (numeric only) before `deadline_ns`. `from` is the
 * source address in the same form. If it is empty or this server lacks it, the kernel chooses one.
 */
Result<Fd> connect_to(const std::string& address, int64_t deadline_ns, int cancel,
                      const std::string& from = {});
/** Listens on such an address with a non-blocking socket. Port 0 means any free port. */
Result<Fd> listen_on(const std::string& address);

}  // namespace holdfast::replica
