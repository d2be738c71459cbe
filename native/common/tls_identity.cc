#include "common/tls_identity.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/auxv.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <mutex>
#include <utility>

#include "common/small_file.h"

namespace holdfast {

namespace {

using Texts = std::array<std::string, 3>;

Texts read_all(const TlsFiles& files) {
  return {read_small_file(files.cert), read_small_file(files.key), read_small_file(files.ca)};
}

/**
 * OpenSSL decodes a certificate's extensions at their first use. Doing that before threads share
 * the context keeps one handshake from writing what another one reads.
 */
void decode_extensions(SSL_CTX* context) {
  (void)X509_get_extension_flags(SSL_CTX_get0_certificate(context));
  auto* authorities = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_num(authorities); i++)
    (void)X509_get_extension_flags(sk_X509_value(authorities, i));
  sk_X509_pop_free(authorities, X509_free);
}

/**
 * The context that was loaded last, which never changes afterwards. OpenSSL takes milliseconds to
 * decode the files, and a secondary that takes over needs the same ones again while clients wait.
 */
class LastContext {
 public:
  /** Returns a new reference to the context if it was loaded from these texts, or else null. */
  SSL_CTX* find(const Texts& texts) {
    const std::lock_guard lock(mutex_);
    const bool same = context_ != nullptr && texts == texts_;
    return same && SSL_CTX_up_ref(context_) == 1 ? context_ : nullptr;
  }

  /** Does the same if it was loaded from these paths, whatever they contain now. */
  SSL_CTX* find(const TlsFiles& files) {
    const std::lock_guard lock(mutex_);
    const bool same = context_ != nullptr && files == files_;
    return same && SSL_CTX_up_ref(context_) == 1 ? context_ : nullptr;
  }

  void keep(const TlsFiles& files, const Texts& texts, SSL_CTX* context) {
    const std::lock_guard lock(mutex_);
    if (SSL_CTX_up_ref(context) != 1) return;
    SSL_CTX_free(std::exchange(context_, context));
    files_ = files;
    texts_ = texts;
  }

 private:
  std::mutex mutex_;  // guards the other members
  TlsFiles files_;
  Texts texts_;
  SSL_CTX* context_ = nullptr;
};

LastContext& last_context() {
  // Never freed, because threads may still use it while the process exits.
  static auto* const last = new LastContext;
  return *last;
}

bool cpu_has_aes() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("aes") != 0;
#elif defined(__aarch64__)
  return (getauxval(AT_HWCAP) & HWCAP_AES) != 0;
#else
  return true;
#endif
}

}  // namespace

TlsIdentity::~TlsIdentity() {
  SSL_CTX_free(context_);
}

bool TlsIdentity::make_context() {
  ERR_clear_error();
  SSL_CTX_free(context_);
  context_ = SSL_CTX_new(TLS_method());
  if (context_ == nullptr) return false;
  SSL_CTX_set_min_proto_version(context_, TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context_, TLS1_3_VERSION);
  SSL_CTX_set_options(context_, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_num_tickets(context_, 0);
  SSL_CTX_set_session_cache_mode(context_, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_mode(context_, SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_verify(context_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  // 128 bits are sufficient, and AES-128 is the fastest cipher on processors with AES instructions.
  SSL_CTX_set_ciphersuites(context_, "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256");
  if (!cpu_has_aes()) {
    SSL_CTX_set_ciphersuites(context_, "TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256");
  }
  return true;
}

Result<bool> TlsIdentity::open(const TlsFiles& files) {
  TlsIdentity next;
  const Result<bool> loaded = next.load(files);
  if (!loaded.ok()) return loaded;
  std::swap(context_, next.context_);
  files_ = files;
  return loaded;
}

Result<bool> TlsIdentity::open_patiently(const TlsFiles& files) {
  for (int tries = 100;; tries--) {
    const Result<bool> opened = open(files);
    const bool mismatch = opened.error == EKEYREJECTED && std::string_view(opened.call) == "key";
    if (!mismatch || tries == 0) return opened;
    if (SSL_CTX* previous = last_context().find(files)) {
      SSL_CTX_free(std::exchange(context_, previous));
      files_ = files;
      return Result<bool>::success(true);
    }
    usleep(20'000);
  }
}

Result<bool> TlsIdentity::load(const TlsFiles& files) {
  const std::pair<const std::string&, const char*> all[] = {
      {files.cert, "cert"}, {files.key, "key"}, {files.ca, "ca"}};
  for (const auto& [path, what] : all) {
    if (access(path.c_str(), R_OK) != 0) return Result<bool>::failure(errno, what);
  }
  const Texts texts = read_all(files);
  if (SSL_CTX* known = last_context().find(texts)) {
    SSL_CTX_free(std::exchange(context_, known));
    return Result<bool>::success(true);
  }
  if (!make_context()) return Result<bool>::failure(ENOMEM, "SSL_CTX_new");
  const char* wrong = nullptr;
  if (SSL_CTX_use_certificate_chain_file(context_, files.cert.c_str()) != 1) {
    wrong = "cert";
  } else if (SSL_CTX_use_PrivateKey_file(context_, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
             SSL_CTX_check_private_key(context_) != 1) {
    wrong = "key";
  } else if (SSL_CTX_load_verify_file(context_, files.ca.c_str()) != 1) {
    wrong = "ca";
  } else {
    decode_extensions(context_);
  }
  ERR_clear_error();
  if (wrong != nullptr) return Result<bool>::failure(EKEYREJECTED, wrong);
  // A file may have been replaced in the meantime.
  if (read_all(files) == texts) last_context().keep(files, texts, context_);
  return Result<bool>::success(true);
}

struct TlsChooser {
  /** Called once for each client hello, even if it contains no server name. */
  static int on_name(SSL* ssl, int* alert, void* self) {
    const auto* identity = static_cast<const TlsIdentity*>(self);
    const char* name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    const TlsIdentity* chosen =
        name == nullptr ? nullptr : identity->choose_(identity->argument_, name);
    // From now on, the connection presents the chosen certificate, and the chosen authority
    // verifies the client.
    if (chosen != nullptr && SSL_set_SSL_CTX(ssl, chosen->context()) == chosen->context()) {
      return SSL_TLSEXT_ERR_OK;
    }
    *alert = SSL_AD_UNRECOGNIZED_NAME;
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  }
};

Result<bool> TlsIdentity::open_chooser(Choose choose, void* argument) {
  if (!make_context()) return Result<bool>::failure(ENOMEM, "SSL_CTX_new");
  choose_ = choose;
  argument_ = argument;
  SSL_CTX_set_tlsext_servername_callback(context_, TlsChooser::on_name);
  SSL_CTX_set_tlsext_servername_arg(context_, this);
  return Result<bool>::success(true);
}

}  // namespace holdfast
