#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include "common/fd.h"
#include "common/member_list.h"
#include "common/small_file.h"
#include "witness/commands.h"
#include "witness/https.h"
#include "witness/json.h"
#include "witness/keys.h"
#include "witness/unit.h"

namespace holdfast::witness {
namespace {

namespace fs = std::filesystem;

constexpr size_t addresses_max = 64;

/** What the cluster has given this machine. */
struct Admission {
  std::string cluster_id;
  std::string ca;
  std::string key;
  std::string certificate;
  std::string own_address;
  std::string members;  // empty if the server is too old to have a list
};

/** Returns a certificate request in PEM format, or an empty text if OpenSSL fails. */
std::string make_request(EVP_PKEY* key, const std::string& subject) {
  const Owned<X509_REQ, X509_REQ_free> request(X509_REQ_new());
  const auto* name = reinterpret_cast<const unsigned char*>(subject.c_str());
  // Unlike MBSTRING_UTF8, this type allows more than 64 characters, which a long name needs.
  const bool is_made =
      request && key != nullptr &&
      X509_NAME_add_entry_by_NID(X509_REQ_get_subject_name(request.get()), NID_commonName,
                                 V_ASN1_UTF8STRING, name, -1, -1, 0) == 1 &&
      X509_REQ_set_pubkey(request.get(), key) == 1 &&
      X509_REQ_sign(request.get(), key, EVP_sha256()) > 0;
  return is_made ? pem(PEM_write_bio_X509_REQ, request.get()) : "";
}

/** Returns the addresses of this machine that others can use, as a JSON array. */
std::string own_addresses() {
  ifaddrs* first = nullptr;
  if (getifaddrs(&first) != 0) return "[]";
  const Owned<ifaddrs, freeifaddrs> all(first);
  std::string list;
  size_t count = 0;
  for (const ifaddrs* at = first; at != nullptr && count < addresses_max; at = at->ifa_next) {
    if (at->ifa_addr == nullptr || (at->ifa_flags & (IFF_UP | IFF_LOOPBACK)) != IFF_UP) continue;
    const int family = at->ifa_addr->sa_family;
    if (family != AF_INET && family != AF_INET6) continue;
    const socklen_t size = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    char text[NI_MAXHOST];
    if (getnameinfo(at->ifa_addr, size, text, sizeof text, nullptr, 0, NI_NUMERICHOST) != 0)
      continue;
    if (std::string_view(text).starts_with("fe80:")) continue;
    if (count++ > 0) list += ',';
    list += json_string(text);
  }
  return "[" + list + "]";
}

/** Returns whether a folder has intact keys for this name, from the cluster of the token. */
bool has_keys(const fs::path& folder, const Token& token, const std::string& name) {
  (void)finish_renewal(folder);
  const Certificate ca = read_certificate(folder / "ca.crt");
  const Key key = read_key(folder / "witness.key");
  const std::string own = read_small_file(folder / "witness.crt");
  Fingerprint actual{};
  return ca && key && X509_digest(ca.get(), EVP_sha256(), actual.data(), nullptr) == 1 &&
         actual == token.ca && fault_of(own, ca.get(), key.get(), "witness:" + name) == nullptr;
}

/** Returns the address from which this machine would reach a server, and sends nothing to it. */
std::string address_towards(const Endpoint& server) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* first = nullptr;
  if (getaddrinfo(server.host.c_str(), server.port.c_str(), &hints, &first) != 0) return "";
  const Owned<addrinfo, freeaddrinfo> all(first);
  const Fd fd(socket(first->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  return connect(fd.get(), first->ai_addr, first->ai_addrlen) == 0 ? local_address(fd.get()) : "";
}

/** Returns the id of the token's cluster if this machine has joined it before, or an empty text. */
std::string joined_cluster(const Token& token, const Arguments& arguments) {
  std::error_code error;
  for (fs::directory_iterator at(arguments.state, error), end; at != end; at.increment(error)) {
    std::string id = at->path().filename();
    if (is_cluster_id(id) && has_keys(at->path(), token, arguments.name)) return id;
  }
  return "";
}

Failure refusal_of(const Response& response) {
  const auto field = [&](const char* key) { return json_field(response.body, {"error", key}); };
  if (!field("code").empty()) return {field("code"), field("message"), field("hint")};
  return failure("HF-API-009", {{"message", "HTTP status " + std::to_string(response.status)}});
}

Trouble ask_admission(const Endpoint& server, const Token& token, const Arguments& arguments,
                      Admission& admission) {
  Certificate ca;
  if (auto trouble = fetch_ca(server, token.ca, ca)) return trouble;
  const std::string subject = "witness:" + arguments.name;
  const Key key = make_key();
  const std::string request = make_request(key.get(), subject);
  if (request.empty()) {
    return failure("HF-CLUSTER-015", {{"file", "witness.key"}, {"reason", "OpenSSL made no key"}});
  }
  const std::string body =
      "{\"token\":" + json_string(token.text) + ",\"name\":" + json_string(arguments.name) +
      ",\"request\":" + json_string(request) + ",\"addrs\":" + own_addresses() + "}";
  Response response;
  if (auto trouble = post(server, ca.get(), "/api/v1/cluster/witness", body, response)) {
    return trouble;
  }
  if (response.status >= 400) return refusal_of(response);
  admission = {json_field(response.body, {"clusterId"}),
               pem(PEM_write_bio_X509, ca.get()),
               private_pem(key.get()),
               json_field(response.body, {"cert"}),
               response.own_address,
               json_field(response.body, {"members"})};
  const char* fault = is_cluster_id(admission.cluster_id)
                          ? fault_of(admission.certificate, ca.get(), key.get(), subject)
                          : "it contains no id of a cluster";
  if (!admission.members.empty() &&
      MemberList::parse(admission.members).state != MemberList::State::valid) {
    fault = "its member list is not valid";
  }
  if (fault == nullptr) return {};
  return failure("HF-CLUSTER-017", {{"addr", server.text()}, {"reason", fault}});
}

Failure unwritable(const fs::path& path, int error) {
  if (error == EACCES && geteuid() != 0) {
    return failure("HF-CLI-017", {{"what", "use " + path.string()}});
  }
  return failure("HF-CLUSTER-015", {{"file", path.string()}, {"reason", strerror(error)}});
}

/** Finds out early that the keys could not be stored, so that the token is not used up in vain. */
Trouble check_writable(const fs::path& state) {
  // The "." makes a file in the place of a directory an error.
  for (fs::path at = state; access((at / ".").c_str(), W_OK | X_OK) != 0; at = at.parent_path()) {
    if (errno != ENOENT || at == at.parent_path()) return unwritable(state, errno);
  }
  return {};
}

/** Creates a folder and those above it, durably and only for this user. */
bool make_folder(const fs::path& folder) {
  if (access((folder / ".").c_str(), F_OK) == 0) return true;
  return folder != folder.parent_path() && make_folder(folder.parent_path()) &&
         (mkdir(folder.c_str(), 0700) == 0 || errno == EEXIST) && sync_folder(folder.parent_path());
}

Trouble write_durable(const fs::path& file, const std::string& text) {
  if (const int error = replace_file(file, text)) return unwritable(file, error);
  return {};
}

Trouble store_keys(const fs::path& folder, const Admission& admission) {
  if (!make_folder(folder)) return unwritable(folder, errno);
  unlink((folder / next_key_file).c_str());
  if (!admission.members.empty()) {
    if (auto trouble = write_durable(folder / "members", admission.members)) return trouble;
  }
  if (auto trouble = write_durable(folder / "ca.crt", admission.ca)) return trouble;
  if (auto trouble = write_durable(folder / "witness.key", admission.key)) return trouble;
  // This file is written last, because the witness looks for it.
  return write_durable(folder / "witness.crt", admission.certificate);
}

void print_result(const Arguments& arguments, const Admission& admission, bool started,
                  bool changed) {
  const char* id = admission.cluster_id.c_str();
  const char* name = arguments.name.c_str();
  if (arguments.json) {
    printf(
        "{\"name\":\"%s\",\"clusterId\":\"%s\",\"state\":%s,\"addr\":%s,\"started\":%s,"
        "\"changed\":%s}\n",
        name, id, json_string(arguments.state).c_str(), json_string(admission.own_address).c_str(),
        started ? "true" : "false", changed ? "true" : "false");
    return;
  }
  printf("this machine is %sthe witness %s of cluster %s\n", changed ? "" : "already ", name, id);
  if (started) {
    printf("the witness is running, and starts with the machine\nnext: ");
  } else if (arguments.state == unit_state) {
    printf("next: start it here (`systemctl enable --now holdfast-witness`)\nthen ");
  } else {
    printf("next: start it here (`holdfast-witness --state %s`)\nthen ", arguments.state.c_str());
  }
  printf(
      "run `holdfast cluster arbiter witness name=%s addr=%s` on any server,\n"
      "which adds this line to cluster.xml:\n\n"
      "  <arbiter type=\"witness\" name=\"%s\" addr=\"%s\"/>\n\n"
      "all servers must be able to reach port 9530/tcp at that address\n",
      name, admission.own_address.c_str(), name, admission.own_address.c_str());
}

}  // namespace

Trouble join(const Arguments& arguments) {
  Token token;
  Endpoint server;
  Admission admission;
  if (auto trouble = check_name(arguments.name)) return trouble;
  if (auto trouble = parse_token(arguments.token, token)) return trouble;
  if (auto trouble = parse_endpoint(arguments.address, server)) return trouble;
  if (auto trouble = check_writable(arguments.state)) return trouble;
  admission.cluster_id = joined_cluster(token, arguments);
  bool changed = admission.cluster_id.empty();
  bool keys_replaced = false;
  if (changed) {
    if (auto trouble = ask_admission(server, token, arguments, admission)) return trouble;
    const fs::path folder = fs::path(arguments.state) / admission.cluster_id;
    keys_replaced = access((folder / "witness.crt").c_str(), F_OK) == 0;
    if (auto trouble = store_keys(folder, admission)) return trouble;
  } else {
    admission.own_address = address_towards(server);
  }
  bool started = false;
  Trouble trouble;
  if (arguments.start) trouble = start_unit(arguments.state, keys_replaced, started, changed);
  print_result(arguments, admission, started, changed);
  return trouble;
}

}  // namespace holdfast::witness
