#include <csignal>
#include <cstdio>
#include <cstring>
#include <span>
#include <string_view>

#include "witness/commands.h"
#include "witness/server.h"
#include "witness/unit.h"

namespace holdfast::witness {
namespace {

/** `npm run package -- --version V` finds this text in the program, and writes V into it. */
const char version_line[96] = "holdfast-witness " HOLDFAST_VERSION "\n";

constexpr char usage[] =
    "usage: holdfast-witness join ADDRESS --token TOKEN [--name NAME] [--state FOLDER]\n"
    "       holdfast-witness list [--state FOLDER]\n"
    "       holdfast-witness --state FOLDER [--listen ADDR:PORT]\n"
    "       holdfast-witness --help | --version\n";

constexpr char help[] = R"(
A witness is the third machine that lets the mirrors of a Holdfast cluster take
over automatically. To set one up, run `holdfast cluster token --witness` on the
first server, and then the command that it prints, here as root.

Commands:
  join                make this machine the witness of a cluster, and start it
  list                list its records (nodes are shown by their ids) and whom it admits
  (none)              serve in the foreground, as holdfast-witness.service does

Options:
  --token TOKEN       the token that `holdfast cluster token --witness` printed
  --name NAME         the name of the witness (default: the host name)
  --state FOLDER      its keys and records (default: /var/lib/holdfast-witness)
  --no-start          do not enable and start holdfast-witness.service
  --json              print the result of join or list as JSON
  --listen ADDR:PORT  where to serve (default: [::]:9530, which includes IPv4)

`man holdfast-witness` has the details.
)";

/**
 * Serves until SIGTERM. Prints the port to stdout once it is listening. The exit code is 0 if it
 * was told to end, 1 if it cannot serve or its disk failed, and 2 if the arguments are wrong.
 */
int serve(std::span<char* const> words) {
  ServerOptions options{"", "[::]:9530"};
  for (size_t at = 0; at < words.size(); at += 2) {
    const std::string_view name = words[at];
    if (at + 1 < words.size() && name == "--state") {
      options.state = words[at + 1];
    } else if (at + 1 < words.size() && name == "--listen") {
      options.listen = words[at + 1];
    } else {
      options.state.clear();
      break;
    }
  }
  if (options.state.empty()) {
    fputs(usage, stderr);
    return 2;
  }
  Server server;
  const auto opened = server.open(options);
  if (!opened.ok()) {
    fprintf(stderr, "holdfast-witness: %s: %s\n", opened.call, strerror(opened.error));
    return 1;
  }
  printf("listening on port %u\n", server.port());
  fflush(stdout);
  notify_ready();
  return server.run();
}

int run(std::span<char* const> words) {
  const std::string_view command = words.empty() ? "" : words[0];
  for (const std::string_view word : words) {
    if (word != "--help" && word != "-h" && command != "help") continue;
    printf("%s%s", usage, help);
    return 0;
  }
  if (command == "--version" || command == "-V") {
    // The compiler must not rely on the length of the text.
    const char* volatile line = version_line;
    fputs(line, stdout);
    return 0;
  }
  const bool is_join = command == "join";
  if (!is_join && command != "list") return serve(words);
  if (is_join) signal(SIGPIPE, SIG_IGN);
  Arguments arguments;
  Trouble trouble = parse_arguments(is_join, words.subspan(1), arguments);
  if (!trouble) trouble = is_join ? join(arguments) : list(arguments);
  return trouble ? report(*trouble, arguments.json) : 0;
}

}  // namespace
}  // namespace holdfast::witness

int main(int count, char** arguments) {
  return holdfast::witness::run({arguments + 1, arguments + count});
}
