#include "witness/https.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "common/clock.h"
#include "common/fd.h"

namespace holdfast::witness {
namespace {

constexpr int64_t connect_ms = 5000;
constexpr int64_t answer_ms = 60'000;
/** An answer contains one certificate, or an error. */
constexpr size_t answer_size_max = 128 * 1024;

int64_t after_ms(int64_t ms) {
  return boot_ns() + ms * ns_per_ms;
}

/** Waits for an event of a socket. Returns false if the deadline has passed. */
bool await(int socket, short events, int64_t deadline_ns) {
  pollfd polled{socket, events, 0};
  for (int64_t left = deadline_ns - boot_ns(); left > 0; left = deadline_ns - boot_ns()) {
    if (poll(&polled, 1, static_cast<int>(left / ns_per_ms) + 1) > 0) return true;
  }
  return false;
}

/** Connects a socket. Returns 0 or an errno. */
int connect_to(const addrinfo& address, int64_t deadline_ns, Fd& socket) {
  socket.reset(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket.valid()) return errno;
  if (connect(socket.get(), address.ai_addr, address.ai_addrlen) == 0) return 0;
  if (errno != EINPROGRESS) return errno;
  if (!await(socket.get(), POLLOUT, deadline_ns)) return ETIMEDOUT;
  int error = 0;
  socklen_t size = sizeof error;
  return getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

/** A TLS 1.3 connection of a client. */
class Client {
 public:
  /** Without a CA, the server is not authenticated. */
  Trouble open(const Endpoint& server, X509* ca) {
    const auto silent = [&](const std::string& reason) {
      return failure("HF-CLUSTER-016", {{"addr", server.text()}, {"reason", reason}});
    };
    const std::string late = "no answer within " + std::to_string(connect_ms) + " ms";
    addrinfo wanted{};
    wanted.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    const int unknown = getaddrinfo(server.host.c_str(), server.port.c_str(), &wanted, &found);
    if (unknown != 0) return silent(gai_strerror(unknown));
    const Owned<addrinfo, freeaddrinfo> addresses(found);
    int error = EHOSTUNREACH;
    for (const addrinfo* at = found; at != nullptr && error != 0; at = at->ai_next) {
      deadline_ns_ = after_ms(connect_ms);
      error = connect_to(*at, deadline_ns_, socket_);
    }
    if (error != 0) return silent(error == ETIMEDOUT ? late : strerror(error));
    if (!prepare(ca)) return silent("OpenSSL cannot make a connection with TLS 1.3");
    if (complete([&] { return SSL_connect(tls_.get()); }) > 0) return {};
    return silent(is_late() ? late : reason_);
  }

  /** Sends a request, and reads until the server closes the connection. */
  Trouble exchange(const Endpoint& server, const std::string& request, std::string& answer) {
    deadline_ns_ = after_ms(answer_ms);
    const int size = static_cast<int>(request.size());
    int done = complete([&] { return SSL_write(tls_.get(), request.data(), size); });
    char bytes[4096];
    while (done > 0 && answer.size() <= answer_size_max) {
      done = complete([&] { return SSL_read(tls_.get(), bytes, sizeof bytes); });
      if (done > 0) answer.append(bytes, static_cast<size_t>(done));
    }
    const std::string where = server.text();
    if (done > 0) {
      return failure("HF-CLUSTER-017", {{"addr", where}, {"reason", "it is too long"}});
    }
    if (done < 0 && is_late()) {
      return failure("HF-API-011", {{"where", where}, {"ms", std::to_string(answer_ms)}});
    }
    if (answer.empty()) return failure("HF-API-010", {{"where", where}, {"reason", reason_}});
    return {};
  }

  STACK_OF(X509) * chain() const { return SSL_get_peer_cert_chain(tls_.get()); }

  std::string own_address() const { return local_address(socket_.get()); }

 private:
  bool prepare(X509* ca) {
    const Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_client_method()));
    if (!context || SSL_CTX_set_min_proto_version(context.get(), TLS1_3_VERSION) != 1) return false;
    SSL_CTX_set_options(context.get(), SSL_OP_IGNORE_UNEXPECTED_EOF);
    if (ca != nullptr) {
      // No name is checked: any node may answer, and only the cluster's CA is trusted.
      if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context.get()), ca) != 1) return false;
      SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    }
    tls_.reset(SSL_new(context.get()));
    return tls_ && SSL_set_fd(tls_.get(), socket_.get()) == 1;
  }

  bool is_late() const { return boot_ns() >= deadline_ns_; }

  /** Repeats a call until it has a result. Returns 0 at the end of the stream, and -1 on failure.
   */
  int complete(auto call) {
    for (;;) {
      ERR_clear_error();
      const int result = call();
      if (result > 0) return result;
      const int error = SSL_get_error(tls_.get(), result);
      if (error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) {
        const char* text = ERR_reason_error_string(ERR_peek_last_error());
        reason_ = text == nullptr ? "it has closed the connection" : std::string("TLS: ") + text;
        return error == SSL_ERROR_ZERO_RETURN ? 0 : -1;
      }
      const short events = error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
      if (!await(socket_.get(), events, deadline_ns_)) return -1;
    }
  }

  Fd socket_;
  Owned<SSL, SSL_free> tls_;
  int64_t deadline_ns_ = 0;
  /** Why the last call has failed. */
  std::string reason_;
};

}  // namespace

std::string local_address(int socket) {
  sockaddr_storage own{};
  socklen_t size = sizeof own;
  auto* address = reinterpret_cast<sockaddr*>(&own);
  char text[NI_MAXHOST] = {};
  if (getsockname(socket, address, &size) == 0) {
    getnameinfo(address, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST);
  }
  return text;
}

Trouble fetch_ca(const Endpoint& server, const Fingerprint& expected, Certificate& ca) {
  Client client;
  if (auto trouble = client.open(server, nullptr)) return trouble;
  for (int at = 0; at < sk_X509_num(client.chain()); at++) {
    const X509* presented = sk_X509_value(client.chain(), at);
    Fingerprint actual{};
    if (X509_digest(presented, EVP_sha256(), actual.data(), nullptr) != 1) continue;
    if (actual == expected) ca.reset(X509_dup(presented));
    if (ca) return {};
  }
  return failure("HF-CLUSTER-006", {{"addr", server.text()}});
}

Trouble post(const Endpoint& server, X509* ca, const std::string& path, const std::string& json,
             Response& response) {
  Client client;
  if (auto trouble = client.open(server, ca)) return trouble;
  response.own_address = client.own_address();
  // With HTTP/1.0, the answer comes in one piece and ends with the connection.
  const std::string request = "POST " + path +
                              " HTTP/1.0\r\nHost: agent\r\nAccept: application/json\r\n"
                              "Content-Type: application/json\r\nContent-Length: " +
                              std::to_string(json.size()) + "\r\n\r\n" + json;
  std::string answer;
  if (auto trouble = client.exchange(server, request, answer)) return trouble;
  const size_t head_end = answer.find("\r\n\r\n");
  if (head_end == answer.npos || sscanf(answer.c_str(), "HTTP/1.%*c %3d", &response.status) != 1) {
    return failure("HF-CLUSTER-017", {{"addr", server.text()}, {"reason", "it is not HTTP"}});
  }
  response.body = answer.substr(head_end + 4);
  return {};
}

}  // namespace holdfast::witness
