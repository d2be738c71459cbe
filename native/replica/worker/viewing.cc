#include "replica/worker/viewing.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <cerrno>
#include <charconv>
#include <cstring>

#include "common/clock.h"
#include "replica/view/view_server.h"
#include "replica/view/views.h"

namespace holdfast::replica {
namespace {

constexpr int look_each_ms = 100;  // at the free space
// All views together may take half of the descriptors, and half of a small server's memory.
constexpr uint64_t share = 2 * Views::max_lasting;
constexpr int niceness = 5;

/** Takes the next directory's descriptor, or notices that the client has finished. */
void receive(View& view, const Fd& client, std::deque<ViewServer>& servers) {
  StoreMessage message;
  const int error = store_receive(client.get(), false, message);
  if (error == EAGAIN) return;
  if (error == EPIPE) return view.end(ViewEnd::released);
  if (error != 0 || !message.fd.valid() || !view.is_pinned() || servers.size() >= max_root)
    return view.end(ViewEnd::failure, EPROTO);
  servers.emplace_back(view, uint8_t(servers.size()), std::move(message.fd));
}

void serve(View& view, const Fd& client, Line& ok) {
  std::deque<ViewServer> servers;
  std::vector<uint8_t> buffer(call_bytes);
  std::vector<pollfd> waits;
  int64_t look_ns = 0;
  while (view.lasts()) {
    waits = {{view.bell(), POLLIN, 0}, {client.get(), POLLIN, 0}};
    for (const ViewServer& server : servers) waits.push_back({server.fd(), POLLIN, 0});
    if (poll(waits.data(), waits.size(), look_each_ms) < 0) continue;
    eventfd_t rung;
    if (waits[0].revents != 0 && eventfd_read(view.bell(), &rung) == 0 && view.lasts())
      send_line(client, ok.add("lsn", view.lsn()).text());
    if (waits[1].revents != 0) receive(view, client, servers);
    for (size_t i = 2; i < waits.size() && view.lasts(); i++)
      if (waits[i].revents != 0) servers[i - 2].serve(buffer);
    if (boot_ns() < look_ns) continue;
    look_ns = boot_ns() + look_each_ms * ns_per_ms;
    if (!view.has_room()) view.end(ViewEnd::space);
  }
}

std::string last_line(const View& view) {
  const ViewEndText why = text_of(view.ended());
  std::string text = why.sentence;
  if (view.error() != 0) text.append(": ").append(strerror(view.error()));
  Line line("ended");
  line.add("reason", why.name).add("text", text).add("saved_bytes", view.space().bytes());
  return line.add("memory_bytes", view.memory()).text();
}

}  // namespace

void send_line(const Fd& socket, const std::string& line) {
  (void)send(socket.get(), (line + "\n").c_str(), line.size() + 1, MSG_NOSIGNAL | MSG_DONTWAIT);
}

Failure parse_view(const Request& request, ViewOptions& out) {
  if (rlimit files; getrlimit(RLIMIT_NOFILE, &files) == 0)
    out.max_kept = std::min<size_t>(out.max_kept, files.rlim_cur / share);
  const auto memory = uint64_t(sysconf(_SC_PHYS_PAGES)) * uint64_t(sysconf(_SC_PAGESIZE));
  out.max_memory = std::min(out.max_memory, memory / share);
  out.shows_local = request.get("local") == "1";
  if (view_faults_of_environment != nullptr) out.faults = view_faults_of_environment();
  if (!request.has("memory")) return {};
  const std::string_view text = request.get("memory");
  const auto [end, error] = std::from_chars(text.begin(), text.end(), out.max_memory);
  if (error == std::errc() && end == text.end()) return {};
  return Failure::of("REQUEST", "memory= must be a number of bytes");
}

void serve_view(std::shared_ptr<Views> views, std::shared_ptr<View> view, Fd client, Line ok) {
  std::thread([views, view, socket = std::move(client), ok]() mutable {
    pthread_setname_np(pthread_self(), "view");
    // This lowers the priority at the disk as well, and only for this thread.
    setpriority(PRIO_PROCESS, 0, niceness);
    serve(*view, socket, ok);
    send_line(socket, last_line(*view));
    socket.reset();
    views->release(view);
  }).detach();
}

}  // namespace holdfast::replica
