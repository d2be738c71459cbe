#pragma once
#include <openssl/pem.h>

#include <filesystem>
#include <string>

#include "witness/https.h"

/** The files with the witness's keys in the folder of a cluster, and their renewal. */
namespace holdfast::witness {

using Key = Owned<EVP_PKEY, EVP_PKEY_free>;
using Memory = Owned<BIO, BIO_free>;

inline constexpr char next_key_file[] = "witness.key.next";

/** Returns what a PEM_write_bio function writes, or an empty text if it fails. */
template <typename... Values>
std::string pem(auto write, Values... values) {
  const Memory memory(BIO_new(BIO_s_mem()));
  if (!memory || write(memory.get(), values...) != 1) return "";
  char* text = nullptr;
  const long size = BIO_get_mem_data(memory.get(), &text);
  return {text, static_cast<size_t>(size)};
}

/** These three return null if they fail. */
Key make_key();
Key read_key(const std::filesystem::path& file);
Certificate read_certificate(const std::filesystem::path& file);

std::string private_pem(EVP_PKEY* key);

/** Returns what is wrong with the certificate that a server has sent, or null. */
const char* fault_of(const std::string& text, X509* ca, EVP_PKEY* key, const std::string& subject);

bool sync_folder(const std::filesystem::path& folder);
/** After a crash, the file has either the old or the new content. Returns 0 or errno. */
int replace_file(const std::filesystem::path& file, const std::string& text);

/** Makes a durable next key unless there is one. Returns why that has failed, or null. */
const char* prepare_key(const std::filesystem::path& folder, std::string& public_pem);
/** Stores a certificate for the next or the present key. Returns why that has failed, or null. */
const char* install_certificate(const std::filesystem::path& folder, const std::string& text);
/**
 * Storing the certificate decides a renewal. This moves the next key into place if that has
 * happened, also after a crash. Returns false with errno set.
 */
bool finish_renewal(const std::filesystem::path& folder);

}  // namespace holdfast::witness
