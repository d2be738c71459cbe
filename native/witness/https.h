#pragma once
#include <openssl/x509.h>

#include <memory>
#include <string>

#include "witness/arguments.h"
#include "witness/failure.h"

/** The two connections that `join` makes to a server of the cluster. Both have time limits. */
namespace holdfast::witness {

template <auto free>
struct Freeing {
  void operator()(auto* object) const { free(object); }
};
/** Owns an object of a C library. */
template <typename T, auto free>
using Owned = std::unique_ptr<T, Freeing<free>>;
using Certificate = Owned<X509, X509_free>;

/**
 * Gets the certificate with this fingerprint from those that a server presents, and sends nothing.
 * Anybody can present it, so this proves nothing about the server.
 */
Trouble fetch_ca(const Endpoint& server, const Fingerprint& expected, Certificate& ca);

/** Returns the address of this machine on a connected socket. */
std::string local_address(int socket);

struct Response {
  int status = 0;
  std::string body;
  /** The address of this machine from which the server was reached. */
  std::string own_address;
};

/** Posts JSON to a server, after TLS has verified that its certificate was issued by `ca`. */
Trouble post(const Endpoint& server, X509* ca, const std::string& path, const std::string& json,
             Response& response);

}  // namespace holdfast::witness
