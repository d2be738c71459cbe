#pragma once
#include <cstdint>
#include <memory>

#include "common/fd.h"
#include "witness/clusters.h"

struct ssl_st;

namespace holdfast::witness {

struct FreeSsl {
  void operator()(ssl_st* ssl) const;
};

/** Returns the answer to a question from a client of the cluster that `store` belongs to. */
Answer answer_to(Store& store, const Question& question);

/** A client: its TLS connection, and the question or answer that is being transferred. */
class Connection {
 public:
  /** What the connection waits for next. */
  enum class Next { read, write, close };

  /**
   * `socket` is connected and non-blocking. `chooser` finds the cluster that the client asks for.
   */
  Connection(Fd socket, const TlsIdentity& chooser);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /**
   * Continues as far as possible without blocking, and answers questions in order. If the client
   * is refused, `why` is set to the reason.
   */
  Next go_on(Clusters& clusters, const char*& why);

  int fd() const { return socket_.get(); }
  /** Returns whether the client has been admitted. Until then, it counts as a stranger. */
  bool is_known() const { return is_known_; }
  /** Returns whether the client has been admitted, but has left the member list since. */
  bool is_removed() const;

 private:
  Next shake_hands(Clusters& clusters, const char*& why);
  Next wait_or_close(int result);
  bool try_admitting(const char*& why);
  size_t expected_size() const;
  bool answer(const char*& why);

  Fd socket_;
  std::unique_ptr<ssl_st, FreeSsl> ssl_;
  Cluster* cluster_ = nullptr;  // set once the handshake is complete
  Certified peer_;
  bool is_known_ = false;
  const char* refusal_ = nullptr;  // what a server that is not admitted is told
  size_t refusals_ = 0;
  std::string received_;  // the beginning of a question and its body
  std::string unsent_;
};

}  // namespace holdfast::witness
