#include "witness/connection.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>

#include "witness/orders.h"

namespace holdfast::witness {
namespace {

constexpr char not_listed[] =
    "its member list lacks this server's key: the server was removed or replaced, or the list is "
    "outdated";
constexpr char list_damaged[] =
    "its member list is damaged: on the witness, delete the file `members` in this cluster's "
    "folder";
static_assert(std::max(sizeof not_listed, sizeof list_damaged) <= sizeof Answer::text);

Question question_in(const std::string& bytes) {
  Question question;
  bytes.copy(reinterpret_cast<char*>(&question), sizeof question);
  return question;
}

Answer answer_with(const Reply& reply, const Question& question) {
  Answer answer;
  answer.id = question.id;
  if (protocol_versions.has(question.version)) answer.version = question.version;
  answer.outcome = static_cast<uint8_t>(reply.outcome);
  if (reply.record) {
    answer.has_record = 1;
    answer.record = *reply.record;
  }
  answer.text_size = static_cast<uint8_t>(std::min(reply.text.size(), sizeof answer.text));
  std::memcpy(answer.text, reply.text.data(), answer.text_size);
  return answer;
}

}  // namespace

void FreeSsl::operator()(ssl_st* ssl) const {
  SSL_free(ssl);
}

Answer answer_to(Store& store, const Question& question) {
  Reply reply;
  const size_t size = std::min<size_t>(question.module_size, module_size_max);
  const std::string_view module(question.module, size);
  const bool is_whole = question.module_size <= module_size_max && question.has_from <= 1 &&
                        std::all_of(question.module + size, question.module + module_size_max,
                                    [](char c) { return c == 0; });
  const uint8_t version = std::max(question.version, uint8_t{1});
  if (!protocol_versions.has(version)) {
    reply.text = version > protocol_versions.highest
                     ? "the witness is too old for this server: update the witness"
                     : "this server is too old for the witness: update the server";
  } else if (is_whole && question.ask == static_cast<uint8_t>(Ask::read)) {
    reply = store.read(module);
    // Nothing is written between takeovers, so the servers would otherwise learn this too late.
    if (reply.outcome == Outcome::record) reply.text = store.why_unwritable();
  } else if (is_whole && question.ask == static_cast<uint8_t>(Ask::swap)) {
    std::optional<Record> from;
    if (question.has_from == 1) from = question.from;
    reply = store.swap(module, from, question.to);
  } else {
    reply.text = "no valid question";
  }
  return answer_with(reply, question);
}

Connection::Connection(Fd socket, const TlsIdentity& chooser)
    : socket_(std::move(socket)), ssl_(SSL_new(chooser.context())) {
  if (!ssl_) return;
  // A connection is idle most of the time, so release its buffers while it is.
  SSL_set_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS);
  SSL_set_accept_state(ssl_.get());
  if (SSL_set_fd(ssl_.get(), socket_.get()) != 1) ssl_.reset();
}

Connection::~Connection() {
  if (is_known_) cluster_->clients--;
}

Connection::Next Connection::wait_or_close(int result) {
  const int error = SSL_get_error(ssl_.get(), result);
  ERR_clear_error();
  if (error == SSL_ERROR_WANT_READ) return Next::read;
  return error == SSL_ERROR_WANT_WRITE ? Next::write : Next::close;
}

Connection::Next Connection::shake_hands(Clusters& clusters, const char*& why) {
  ERR_clear_error();
  const int done = SSL_do_handshake(ssl_.get());
  if (done != 1) {
    const unsigned long error = ERR_peek_error();
    const Next next = wait_or_close(done);
    if (next == Next::close) {
      const char* reason = error == 0 ? nullptr : ERR_reason_error_string(error);
      why = reason == nullptr ? "the connection was closed" : reason;
    }
    return next;
  }
  const char* id = SSL_get_servername(ssl_.get(), TLSEXT_NAMETYPE_host_name);
  cluster_ = id == nullptr ? nullptr : clusters.find(id);
  peer_ = Certified::by(SSL_get0_peer_certificate(ssl_.get()));
  return cluster_ != nullptr && try_admitting(why) ? Next::read : Next::close;
}

/**
 * Returns false if the connection must end at once. A server that is not listed remains a stranger
 * instead, so that answers can tell it the reason.
 */
bool Connection::try_admitting(const char*& why) {
  const Membership found = cluster_->members().judge(peer_);
  if (found == Membership::no_server) {
    why = "its certificate is not a server's";
    return false;
  }
  if (found != Membership::member) {
    const bool is_damaged = found == Membership::unknown;
    refusal_ = is_damaged ? list_damaged : not_listed;
    why = is_damaged ? "the member list is damaged" : "its key is not on the member list";
    return refusals_++ <= modules_max;
  }
  if (cluster_->clients >= clients_max) {
    why = "too many of its cluster";
    return false;
  }
  is_known_ = true;
  cluster_->clients++;
  return true;
}

bool Connection::is_removed() const {
  if (!is_known_) return false;
  const Membership found = cluster_->members().judge(peer_);
  return found != Membership::member && found != Membership::unknown;
}

/** Returns the size of the current question with its body, as far as that is known. */
size_t Connection::expected_size() const {
  if (received_.size() < sizeof(Question)) return sizeof(Question);
  const Question question = question_in(received_);
  size_t body_size = 0;
  if (question.is_order()) std::memcpy(&body_size, question.body_size, sizeof question.body_size);
  return sizeof question + body_size;
}

/** Answers the question that was received. Returns false if the connection must end instead. */
bool Connection::answer(const char*& why) {
  const std::string bytes = std::exchange(received_, {});
  const Question question = question_in(bytes);
  if (question.magic != question_magic || is_removed()) return false;
  if (!is_known_ && !try_admitting(why)) return false;
  Answer head;
  std::string body;
  if (!is_known_) {
    head = answer_with({Outcome::unreachable, {}, refusal_}, question);
    head.unlisted = 1;
  } else if (question.is_order()) {
    const std::string given = bytes.substr(sizeof question);
    head = answer_with(carry_out(*cluster_, peer_, Ask{question.ask}, given, body), question);
    head.body_size = static_cast<uint16_t>(body.size());
  } else {
    head = answer_to(cluster_->store, question);
  }
  unsent_.assign(reinterpret_cast<const char*>(&head), sizeof head).append(body);
  return true;
}

Connection::Next Connection::go_on(Clusters& clusters, const char*& why) {
  if (!ssl_) return Next::close;
  if (cluster_ == nullptr) {
    const Next next = shake_hands(clusters, why);
    if (cluster_ == nullptr || next == Next::close) return next;
  }
  for (;;) {
    ERR_clear_error();
    size_t done = 0;
    if (!unsent_.empty()) {
      const int result = SSL_write_ex(ssl_.get(), unsent_.data(), unsent_.size(), &done);
      if (result != 1) return wait_or_close(result);
      unsent_.erase(0, done);
      continue;
    }
    char part[4096];
    const size_t wanted = std::min(sizeof part, expected_size() - received_.size());
    const int result = SSL_read_ex(ssl_.get(), part, wanted, &done);
    if (result != 1) return wait_or_close(result);
    received_.append(part, done);
    const size_t expected = expected_size();
    if (expected > sizeof(Question) + (is_known_ ? member_list_size_max : 0)) return Next::close;
    if (received_.size() == expected && !answer(why)) return Next::close;
  }
}

}  // namespace holdfast::witness
