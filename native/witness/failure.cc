#include "witness/failure.h"

#include <cstdio>
#include <cstdlib>

#include "witness/json.h"

namespace holdfast::witness {
namespace {

struct Entry {
  std::string_view code;
  std::string_view sentence;
  std::string_view hint;
  int exit;
};

// A test compares these entries with the registry.
constexpr Entry entries[] = {
    {"HF-API-009", "the agent answered: {message}",
     "The agent may have another version than this command.", 1},
    {"HF-API-010", "the agent at {where} does not answer: {reason}",
     "Check on the server that the agent is running (`systemctl status holdfast`). Only root can "
     "use its socket.",
     69},
    {"HF-API-011", "no answer from {where} within {ms} ms",
     "The command may still be running; check with `holdfast status`.", 69},
    {"HF-ARBITER-002", "cannot read the directory {folder} of the witness: {reason}",
     "Run this command as root on the machine of the witness; --state selects another directory.",
     1},
    {"HF-CLI-017", "only root may {what}",
     "Run the command with sudo, or as root. No group can have this right.", 69},
    {"HF-CLI-019",
     "the argument {argument} contains a typographic quote or dash, probably copied from a "
     "document or a web page",
     "Type it again on the keyboard, with straight quotes (' or \") and hyphens (-).", 64},
    {"HF-CLUSTER-003", "the join token is incomplete",
     "Copy the whole join command that `holdfast cluster init` or `holdfast cluster token` "
     "printed.",
     1},
    {"HF-CLUSTER-006", "the server at {addr} does not belong to the cluster that issued the token",
     "Nothing was sent to it. Check the address in the join command; another machine may be using "
     "it.",
     1},
    {"HF-CLUSTER-008", "\"{name}\" is not a valid node name",
     "Use 1 to 63 letters, digits, \".\", \"-\" or \"_\", beginning with a letter or digit.", 1},
    {"HF-CLUSTER-015", "cannot write {file}: {reason}",
     "Check the free space and the permissions of its directory. The cluster configuration was not "
     "changed.",
     1},
    {"HF-CLUSTER-016", "no answer from {addr}: {reason}",
     "Check that Holdfast is running there, and that the firewall lets port 9453/tcp through.", 1},
    {"HF-CLUSTER-017", "the answer from {addr} is not one that a Holdfast cluster sends: {reason}",
     "Nothing was written on this server. Use the same version of Holdfast as the cluster.", 1},
    {"HF-SETUP-002",
     "this machine is now a witness of the cluster, but its unit did not start: {reason}",
     "`journalctl -u holdfast-witness` shows more. Remove the cause, and run `systemctl restart "
     "holdfast-witness`. Do not repeat this command.",
     69},
    {"HF-SETUP-003", "invalid command line: {reason}", "See `holdfast-witness --help`.", 64},
};

std::string fill(std::string_view pattern, Placeholders values) {
  std::string text;
  for (size_t open = pattern.find('{'); open != pattern.npos; open = pattern.find('{')) {
    const size_t close = pattern.find('}', open);
    text += pattern.substr(0, open);
    for (const auto& [name, value] : values) {
      if (name == pattern.substr(open + 1, close - open - 1)) text += value;
    }
    pattern.remove_prefix(close + 1);
  }
  return text += pattern;
}

}  // namespace

Failure failure(std::string_view code, Placeholders values) {
  for (const Entry& entry : entries) {
    if (entry.code != code) continue;
    return {std::string(code), fill(entry.sentence, values), fill(entry.hint, values), entry.exit};
  }
  std::abort();
}

int report(const Failure& error, bool as_json) {
  fflush(stdout);
  if (as_json) {
    fprintf(stderr, "{\"error\":{\"code\":%s,\"message\":%s,\"hint\":%s}}\n",
            json_string(error.code).c_str(), json_string(error.message).c_str(),
            json_string(error.hint).c_str());
  } else {
    fprintf(stderr, "error[%s] %s\n", error.code.c_str(), error.message.c_str());
    if (!error.hint.empty()) fprintf(stderr, "hint: %s\n", error.hint.c_str());
  }
  return error.exit;
}

}  // namespace holdfast::witness
