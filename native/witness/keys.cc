#include "witness/keys.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <cerrno>
#include <cstring>

#include "common/member_list.h"
#include "common/small_file.h"

namespace holdfast::witness {

namespace fs = std::filesystem;

namespace {

Certificate parse_certificate(const std::string& text) {
  const Memory memory(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
  return Certificate(PEM_read_bio_X509(memory.get(), nullptr, nullptr, nullptr));
}

}  // namespace

Key make_key() {
  return Key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
}

Key read_key(const fs::path& file) {
  const Memory source(BIO_new_file(file.c_str(), "r"));
  return Key(source ? PEM_read_bio_PrivateKey(source.get(), nullptr, nullptr, nullptr) : nullptr);
}

Certificate read_certificate(const fs::path& file) {
  return parse_certificate(read_small_file(file));
}

std::string private_pem(EVP_PKEY* key) {
  return pem(PEM_write_bio_PrivateKey, key, nullptr, nullptr, 0, nullptr, nullptr);
}

const char* fault_of(const std::string& text, X509* ca, EVP_PKEY* key, const std::string& subject) {
  const Certificate own = parse_certificate(text);
  if (!own) return "it contains no certificate";
  if (X509_check_issued(ca, own.get()) != X509_V_OK ||
      X509_verify(own.get(), X509_get0_pubkey(ca)) != 1) {
    return "the certificate was not issued by the CA of the cluster";
  }
  if (X509_check_private_key(own.get(), key) != 1) {
    return "the certificate does not belong to the private key";
  }
  const std::string name = Certified::by(own.get()).name;
  return subject == name ? nullptr : "the certificate belongs to another machine";
}

bool sync_folder(const fs::path& folder) {
  const Fd fd(open((folder / ".").c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return fd.valid() && fsync(fd.get()) == 0;
}

int replace_file(const fs::path& file, const std::string& text) {
  std::string temporary = file.string() + ".XXXXXX";
  const Fd fd(mkostemp(temporary.data(), O_CLOEXEC));
  if (!fd.valid()) return errno;
  errno = ENOSPC;  // A write that ends early sets no errno.
  if (write(fd.get(), text.data(), text.size()) == std::ssize(text) && fsync(fd.get()) == 0 &&
      rename(temporary.c_str(), file.c_str()) == 0 && sync_folder(file.parent_path())) {
    return 0;
  }
  const int error = errno;
  unlink(temporary.c_str());
  return error;
}

bool finish_renewal(const fs::path& folder) {
  const Key next = read_key(folder / next_key_file);
  const Certificate own = read_certificate(folder / "witness.crt");
  const bool is_decided = next && own && X509_check_private_key(own.get(), next.get()) == 1;
  ERR_clear_error();
  if (!is_decided) return true;
  // The certificate must be durable before the former key is lost.
  return sync_folder(folder) &&
         rename((folder / next_key_file).c_str(), (folder / "witness.key").c_str()) == 0 &&
         sync_folder(folder);
}

const char* prepare_key(const fs::path& folder, std::string& public_pem) {
  if (!finish_renewal(folder)) return strerror(errno);
  Key next = read_key(folder / next_key_file);
  if (!next) next = make_key();
  const std::string text = next ? private_pem(next.get()) : "";
  if (text.empty()) return "OpenSSL made no key";
  // A key that was there is written again, because the attempt that made it may not have synced it.
  if (const int error = replace_file(folder / next_key_file, text)) return strerror(error);
  public_pem = pem(PEM_write_bio_PUBKEY, next.get());
  return nullptr;
}

const char* install_certificate(const fs::path& folder, const std::string& text) {
  if (!finish_renewal(folder)) return strerror(errno);
  const Certificate ca = read_certificate(folder / "ca.crt");
  const Certificate own = read_certificate(folder / "witness.crt");
  const Key present = read_key(folder / "witness.key");
  const Key next = read_key(folder / next_key_file);
  if (!ca || !own || !present) return "the present keys cannot be read";
  const std::string subject = Certified::by(own.get()).name;
  const char* fault = fault_of(text, ca.get(), present.get(), subject);
  if (fault != nullptr && next) fault = fault_of(text, ca.get(), next.get(), subject);
  if (fault != nullptr) return fault;
  // Only what was checked is stored. Anything behind it could keep the file from being loaded.
  const std::string checked = pem(PEM_write_bio_X509, parse_certificate(text).get());
  if (checked.empty()) return strerror(ENOMEM);
  if (const int error = replace_file(folder / "witness.crt", checked)) return strerror(error);
  return finish_renewal(folder) ? nullptr : strerror(errno);
}

}  // namespace holdfast::witness
