#pragma once
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "witness/failure.h"

/** Reads the command lines of `join` and `list`, and the values in them. */
namespace holdfast::witness {

/** The directory that the unit uses. */
inline constexpr char unit_state[] = "/var/lib/holdfast-witness";

struct Arguments {
  std::string address;
  std::string token;
  std::string name;
  std::string state;
  bool json = false;
  bool start = true;
};

/** Reads the words after a command, and fills in the defaults. `json` is valid even on failure. */
Trouble parse_arguments(bool is_join, std::span<char* const> words, Arguments& arguments);

/** The SHA-256 of a certificate. */
using Fingerprint = std::array<uint8_t, 32>;

struct Token {
  /** As the cluster has issued it. */
  std::string text;
  Fingerprint ca{};
};

/** Reads a token, ignoring the quotes, blanks and line breaks that it gets on its way to a user. */
Trouble parse_token(std::string_view pasted, Token& token);

struct Endpoint {
  std::string host;
  std::string port;

  std::string text() const;
};

/** Reads `a`, `a:1`, `[v6]:1` or a bare IPv6 address. */
Trouble parse_endpoint(const std::string& text, Endpoint& endpoint);

Trouble check_name(const std::string& name);

/** Returns whether a text is the id of a cluster, which has 16 hexadecimal digits. */
bool is_cluster_id(std::string_view text);

}  // namespace holdfast::witness
