#pragma once
#include <string>

#include "common/result.h"

struct ssl_ctx_st;

namespace holdfast {

/**
 * Paths of the PEM files with this side's certificate (chain), its key, and the cluster's
 * certificate authority.
 */
struct TlsFiles {
  std::string cert;
  std::string key;
  std::string ca;

  bool operator==(const TlsFiles&) const = default;
};

/**
 * The certificate that this side presents, and the authority that it trusts. Uses TLS 1.3 (RFC
 * 8446) with OpenSSL 3. Both sides must have a certificate from that authority. One identity can
 * serve any number of connections, as a client and as a server.
 */
class TlsIdentity {
 public:
  TlsIdentity() = default;
  ~TlsIdentity();
  TlsIdentity(const TlsIdentity&) = delete;
  TlsIdentity& operator=(const TlsIdentity&) = delete;

  /**
   * Loads the files. Fails with ENOENT, EACCES and so on if a file cannot be read, or with
   * EKEYREJECTED if its content is wrong. `call` in the result names the file: "cert", "key" or
   * "ca". After a failure, the identity is as it was.
   */
  Result<bool> open(const TlsFiles& files);
  /**
   * Does the same for files that the agent may be replacing, one after the other. If the key does
   * not fit, it uses the pair that this process loaded from them before, or tries again for 2 s.
   */
  Result<bool> open_patiently(const TlsFiles& files);
  /**
   * Lets new connections use what the files contain now. Returns false, and keeps the previous
   * keys, if that cannot be loaded. No other thread may use this object meanwhile.
   */
  bool refresh() { return open(files_).ok(); }

  const std::string& ca_file() const { return files_.ca; }

  /**
   * Returns the identity for the server name that a client requests (SNI, RFC 6066 §3), or null to
   * refuse the client.
   */
  using Choose = const TlsIdentity* (*)(void* argument, const char* name);
  /**
   * Prepares a server with several identities: `choose` selects one of them for each client hello,
   * and its authority verifies that client. This object has no certificate of its own. Fails with
   * ENOMEM.
   */
  Result<bool> open_chooser(Choose choose, void* argument);

  ssl_ctx_st* context() const { return context_; }

 private:
  friend struct TlsChooser;

  bool make_context();
  Result<bool> load(const TlsFiles& files);

  TlsFiles files_;
  ssl_ctx_st* context_ = nullptr;
  Choose choose_ = nullptr;
  void* argument_ = nullptr;
};

}  // namespace holdfast
