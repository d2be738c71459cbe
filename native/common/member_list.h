#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

struct x509_st;

/**
 * The rule by which the replication engine and the witness admit a peer whose certificate TLS has
 * verified. The agent writes the list (src/system/member-list.ts).
 */
namespace holdfast {

inline constexpr size_t member_list_size_max = 64 * 1024;

/** What a certificate says about its holder. */
struct Certified {
  std::string name;  // the common name; that of a witness or a reader has a colon
  std::vector<std::string> former_names;
  std::string key;  // the SHA-256 of the SubjectPublicKeyInfo, as hex

  static Certified by(x509_st* certificate);
};

enum class Membership {
  member,     // only this one may open a connection
  former,     // a renewal has retired its key
  unlisted,   // it has a server's certificate, but the list lacks it
  no_server,  // its certificate or key has another purpose
  unknown,    // the list is damaged, which is no reason to end an open connection
};

struct MemberList {
  enum class State { absent, valid, damaged };
  struct Line {
    std::string kind, name, key;
  };

  State state = State::damaged;
  uint64_t serial = 0;
  std::vector<Line> lines;

  static MemberList parse(std::string_view text);
  /** Reads the list beside the CA's certificate. One that cannot be read counts as damaged. */
  static MemberList beside(const std::string& ca_file);

  Membership judge(const Certified& peer) const;
};

}  // namespace holdfast
