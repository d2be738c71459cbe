#include "replica/wire/member_watch.h"

#include <chrono>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

namespace holdfast::replica {
namespace {

constexpr std::chrono::milliseconds look_every{500};

struct Watched {
  std::string ca_file;
  Certified peer;
  std::function<void()> on_removed;
};

struct Watches {
  std::mutex mutex;  // guards the other members
  std::map<uint64_t, Watched> by_id;
  uint64_t last_id = 0;
  bool has_thread = false;
};

Watches& watches() {
  // It is never freed, because nobody joins its thread.
  static auto* const all = new Watches;
  return *all;
}

/** Runs until there is no stream left. */
void keep_looking() {
  pthread_setname_np(pthread_self(), "hf-members");
  Watches& all = watches();
  for (;;) {
    std::this_thread::sleep_for(look_every);
    std::unique_lock copying(all.mutex);
    const auto streams = all.by_id;
    all.has_thread = !streams.empty();
    copying.unlock();
    if (streams.empty()) return;
    for (const auto& [id, stream] : streams) {
      const Membership found = MemberList::beside(stream.ca_file).judge(stream.peer);
      if (found != Membership::unlisted && found != Membership::no_server) continue;
      const std::lock_guard lock(all.mutex);
      if (all.by_id.erase(id) > 0) stream.on_removed();
    }
  }
}

}  // namespace

MemberWatch::MemberWatch(const std::string& ca_file, const Certified& peer,
                         std::function<void()> on_removed) {
  Watches& all = watches();
  const std::lock_guard lock(all.mutex);
  id_ = ++all.last_id;
  all.by_id[id_] = {ca_file, peer, std::move(on_removed)};
  if (!std::exchange(all.has_thread, true)) std::thread(keep_looking).detach();
}

MemberWatch::~MemberWatch() {
  const std::lock_guard lock(watches().mutex);
  watches().by_id.erase(id_);
}

}  // namespace holdfast::replica
