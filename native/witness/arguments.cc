#include "witness/arguments.h"

#include <arpa/inet.h>
#include <openssl/evp.h>
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>

namespace holdfast::witness {
namespace {

constexpr char api_port[] = "9453";
constexpr std::string_view token_prefix = "hf1.";
/** 32 random bytes and the fingerprint of the CA, in base64url without padding. */
constexpr size_t token_letters = 86;

bool is_alnum(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0;
}

std::string trimmed(std::string_view text) {
  constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";
  constexpr char blanks[] = " \t\r\n";
  if (text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());
  const size_t first = text.find_first_not_of(blanks);
  if (first == text.npos) return "";
  return std::string(text.substr(first, text.find_last_not_of(blanks) - first + 1));
}

Failure invalid(std::string reason) {
  return failure("HF-SETUP-003", {{"reason", std::move(reason)}});
}

bool is_typographic(std::string_view word) {
  for (const char* sign : {"–", "—", "‘", "’", "“", "”", "„", "«", "»"}) {
    if (word.starts_with(sign)) return true;
  }
  return false;
}

void set_defaults(Arguments& arguments) {
  char host[256] = {};
  gethostname(host, sizeof host - 1);
  arguments.name = host;
  arguments.name = arguments.name.substr(0, arguments.name.find('.'));
  const char* root = getenv("HOLDFAST_ROOT");
  arguments.state = std::string(root == nullptr ? "" : root) + unit_state;
}

std::string* value_of(std::string_view option, bool is_join, Arguments& arguments) {
  if (option == "--state") return &arguments.state;
  if (is_join && option == "--token") return &arguments.token;
  return is_join && option == "--name" ? &arguments.name : nullptr;
}

}  // namespace

Trouble parse_arguments(bool is_join, std::span<char* const> words, Arguments& arguments) {
  set_defaults(arguments);
  arguments.json = std::ranges::any_of(words, [](char* word) { return trimmed(word) == "--json"; });
  bool has_address = false;
  bool has_token = false;
  for (size_t at = 0; at < words.size(); at++) {
    const std::string word = trimmed(words[at]);
    const std::string option = word.substr(0, word.find('='));
    if (std::string* value = value_of(option, is_join, arguments)) {
      const bool is_attached = option != word;
      if (!is_attached && ++at == words.size()) return invalid(option + " needs a value");
      *value = trimmed(is_attached ? word.substr(option.size() + 1) : words[at]);
      has_token = has_token || option == "--token";
    } else if (is_join && word == "--no-start") {
      arguments.start = false;
    } else if (word == "--json" || (word.empty() && has_address)) {
      continue;
    } else if (is_typographic(word)) {
      return failure("HF-CLI-019", {{"argument", option}});
    } else if (word.starts_with('-')) {
      return invalid("unknown option " + option);
    } else if (is_join && !has_address) {
      arguments.address = word;
      has_address = true;
    } else {
      return invalid(has_token ? "too many arguments; put a token that contains blanks in quotes"
                               : "too many arguments");
    }
  }
  if (is_join && !has_address) return invalid("the address of a server is missing");
  if (is_join && !has_token) return invalid("--token is missing");
  if (arguments.state.empty()) return invalid("--state needs a value");
  return {};
}

Trouble parse_token(std::string_view pasted, Token& token) {
  while (!pasted.empty() && !is_alnum(pasted.front())) pasted.remove_prefix(1);
  const size_t size = token_prefix.size();
  if (pasted.size() < size || strncasecmp(pasted.data(), token_prefix.data(), size) != 0) {
    return failure("HF-CLUSTER-003");
  }
  std::string letters;
  for (const char c : pasted.substr(size)) {
    if (is_alnum(c) || c == '-' || c == '_') letters += c;
  }
  if (letters.size() != token_letters) return failure("HF-CLUSTER-003");
  token.text.assign(token_prefix).append(letters);
  std::ranges::replace(letters, '-', '+');
  std::ranges::replace(letters, '_', '/');
  letters += "==";
  uint8_t bytes[66] = {};
  EVP_DecodeBlock(bytes, reinterpret_cast<const uint8_t*>(letters.data()),
                  static_cast<int>(letters.size()));
  std::copy_n(bytes + 32, token.ca.size(), token.ca.begin());
  return {};
}

std::string Endpoint::text() const {
  return (host.find(':') == host.npos ? host : "[" + host + "]") + ":" + port;
}

Trouble parse_endpoint(const std::string& text, Endpoint& endpoint) {
  in6_addr unused;
  if (inet_pton(AF_INET6, text.substr(0, text.find('%')).c_str(), &unused) == 1) {
    endpoint = {text, api_port};
    return {};
  }
  const size_t bracket = text.starts_with('[') ? text.find(']') : text.npos;
  const bool is_enclosed = bracket != text.npos;
  const size_t end = is_enclosed ? bracket + 1 : std::min(text.find(':'), text.size());
  endpoint.host = is_enclosed ? text.substr(1, bracket - 1) : text.substr(0, end);
  endpoint.port = end == text.size() ? api_port : text.substr(end + 1);
  const bool is_number = endpoint.port.size() <= 5 && (end == text.size() || text[end] == ':') &&
                         endpoint.port.find_first_not_of("0123456789") == text.npos;
  const int port = is_number ? atoi(endpoint.port.c_str()) : 0;
  if (!endpoint.host.empty() && port >= 1 && port <= 65535) return {};
  return failure("HF-CLUSTER-016",
                 {{"addr", text}, {"reason", "it does not have the form ADDR:PORT"}});
}

Trouble check_name(const std::string& name) {
  const auto is_allowed = [](char c) { return is_alnum(c) || c == '.' || c == '-' || c == '_'; };
  if (name.size() <= 63 && is_alnum(name[0]) && std::ranges::all_of(name, is_allowed)) return {};
  return failure("HF-CLUSTER-008", {{"name", name.substr(0, 80)}});
}

bool is_cluster_id(std::string_view text) {
  return text.size() == 16 && text.find_first_not_of("0123456789abcdef") == text.npos;
}

}  // namespace holdfast::witness
