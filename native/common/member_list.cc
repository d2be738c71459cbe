#include "common/member_list.h"

#include <openssl/sha.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <charconv>

#include "common/small_file.h"

namespace holdfast {
namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";
constexpr std::string_view any_key = "*";

std::string_view text_of(const ASN1_STRING* string) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(string)),
          static_cast<size_t>(ASN1_STRING_length(string))};
}

std::string fingerprint_of(const X509_PUBKEY* key) {
  unsigned char* der = nullptr;
  const int size = i2d_X509_PUBKEY(key, &der);
  unsigned char digest[SHA256_DIGEST_LENGTH];
  std::string hex;
  if (size > 0 && SHA256(der, static_cast<size_t>(size), digest) != nullptr) {
    for (const unsigned byte : digest) hex += {hex_digits[byte >> 4], hex_digits[byte & 15]};
  }
  OPENSSL_free(der);
  return hex;
}

/** Returns what precedes the first `separator`, and removes both from `text`. */
std::string_view take(std::string_view& text, char separator) {
  const std::string_view first = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(first.size() + 1, text.size()));
  return first;
}

bool is_key(std::string_view text) {
  return text == any_key || (text.size() == 64 && text.find_first_not_of(hex_digits) == text.npos);
}

bool is_name(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace

Certified Certified::by(X509* certificate) {
  Certified holder;
  if (certificate == nullptr) return holder;
  holder.key = fingerprint_of(X509_get_X509_PUBKEY(certificate));
  const X509_NAME* subject = X509_get_subject_name(certificate);
  if (const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1); at >= 0)
    holder.name = text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  auto* others = static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int at = 0; at < sk_GENERAL_NAME_num(others); at++) {
    const GENERAL_NAME* other = sk_GENERAL_NAME_value(others, at);
    if (other->type != GEN_URI) continue;
    constexpr std::string_view prefix = "holdfast:former:";
    const std::string_view uri = text_of(other->d.uniformResourceIdentifier);
    if (uri.starts_with(prefix)) holder.former_names.emplace_back(uri.substr(prefix.size()));
  }
  GENERAL_NAMES_free(others);
  return holder;
}

MemberList MemberList::parse(std::string_view text) {
  if (text.size() > member_list_size_max || !text.ends_with('\n')) return {};
  if (take(text, ' ') != "holdfast-members" || take(text, ' ') != "1") return {};
  MemberList list;
  const std::string_view number = take(text, '\n');
  const auto [end, error] = std::from_chars(number.begin(), number.end(), list.serial);
  if (error != std::errc() || end != number.end() || list.serial >= 1ull << 53) return {};
  while (!text.empty()) {
    std::string_view rest = take(text, '\n');
    const std::string_view kind = take(rest, ' ');
    if (kind != "server" && kind != "former" && kind != "witness") continue;
    const std::string_view name = take(rest, ' ');
    if (!is_name(name) || !is_key(rest)) return {};
    list.lines.push_back({std::string(kind), std::string(name), std::string(rest)});
  }
  list.state = State::valid;
  return list;
}

MemberList MemberList::beside(const std::string& ca_file) {
  const std::string file = ca_file.substr(0, ca_file.rfind('/') + 1) + "members";
  struct stat about {};
  // If the CA's certificate has disappeared too, this is not a cluster that has no list yet.
  if (lstat(file.c_str(), &about) != 0 && errno == ENOENT && stat(ca_file.c_str(), &about) == 0)
    return {State::absent, 0, {}};
  return parse(read_small_file(file));
}

Membership MemberList::judge(const Certified& peer) const {
  if (peer.name.empty() || peer.name.find(':') != std::string::npos) return Membership::no_server;
  if (state == State::absent) return Membership::member;
  if (state == State::damaged) return Membership::unknown;
  const auto has_key = [&](std::string_view kind) {
    return std::ranges::any_of(
        lines, [&](const Line& line) { return line.kind == kind && line.key == peer.key; });
  };
  if (has_key("server")) return Membership::member;
  if (has_key("former")) return Membership::former;
  if (has_key("witness")) return Membership::no_server;
  const bool has_name = std::ranges::any_of(lines, [&](const Line& line) {
    return line.kind == "server" && line.key == any_key &&
           (line.name == peer.name || std::ranges::count(peer.former_names, line.name) > 0);
  });
  return has_name ? Membership::member : Membership::unlisted;
}

}  // namespace holdfast
