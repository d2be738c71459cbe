#include <thread>

#include "replica/view/views.h"
#include "test/privileges.h"
#include "test/replica_seeds.h"
#include "test/replica_small_disk.h"
#include "test/replica_view.h"

/* Views of random histories, which a real applier applies while they are read. */
using namespace holdfast;
using namespace holdfast::replica;
using namespace holdfast::replica::test;

namespace {

/** Returns "" or what differs. */
std::string difference(View& view, FileId id, const Node& node) {
  Metadata file;
  if (!view.describe(id, true, file)) return "its end";
  const struct stat& is = file.attributes;
  if (is.st_uid != node.uid || is.st_gid != node.gid) return "owner";
  if (node.type() != S_IFLNK && is.st_mode != node.mode) return "mode";
  if (is.st_mtim.tv_sec != node.mtime.seconds) return "mtime";
  std::map<std::string, std::string> xattrs;
  std::string_view name;
  for (std::span<const uint8_t> left = file.xattrs, value; next_xattr(left, name, value);)
    xattrs[std::string(name)].assign(value.begin(), value.end());
  if (xattrs != node.xattrs) return "xattrs";
  if (node.is_folder()) return names_in(view, id) == node.names ? "" : "names";
  if (is.st_nlink != nlink_t(node.links)) return "links";
  if (node.type() != S_IFREG) return file.target == node.content ? "" : "target";
  if (size_t(is.st_size) != node.content.size()) return "size";
  return content_of(view, id, 3001) == node.content ? "" : "content";
}

struct Moment {
  std::shared_ptr<View> view;
  std::map<FileId, Node> nodes;

  std::string compare() const {
    for (const auto& [id, node] : nodes) {
      const std::string found = difference(*view, id, node);
      if (!found.empty()) return view->lasts() ? found : std::strerror(view->error());
    }
    return "";
  }
};

struct World {
  explicit World(uint64_t seed, ApplyMode mode = ApplyMode::normal)
      : history(seed, {.volumes = 1 + int(seed % 2)}) {
    ApplierOptions options;
    options.views = &views;
    applier.emplace(life.tree, life.ids, options, sink);
    REQUIRE(applier->start({}, mode) == 0);
  }
  void step(unsigned count) {
    while (count-- > 0) history.step();
  }
  /** Asks for a view at the present end of the history. */
  Moment ask(ViewOptions options = {}) {
    options.lsn = history.size();
    Moment moment{view_of(life, options), history.nodes};
    REQUIRE(views.add(moment.view));
    applier->pin_views();
    return moment;
  }
  void submit() {
    while (submitted < history.size()) {
      const size_t end = std::min(history.size(), submitted + 1 + history.below(20));
      applier->submit(batch_of(history, std::exchange(submitted, end), end));
    }
  }
  bool apply() { return submit(), applier->drain(); }

  History history;
  Copy copy{history};
  Life life{copy};
  Views views;
  Sink sink;
  std::optional<Applier> applier;
  size_t submitted = 0;
};

std::string run(uint64_t seed, ViewFaults faults = {}) {
  World world(seed);
  std::vector<Moment> moments;
  for (const size_t max_kept : {0, 4, 1000}) {
    world.step(40 + world.history.below(80));
    moments.push_back(
        world.ask({.shows_local = seed % 3 == 0, .max_kept = max_kept, .faults = faults}));
  }
  world.step(300);
  world.submit();
  std::atomic<bool> is_applied{false};
  const std::jthread waiter([&] { world.applier->drain(), is_applied = true; });
  for (bool is_last = false; !is_last;) {
    is_last = is_applied;
    for (const Moment& moment : moments) {
      if (!moment.view->is_pinned() && !is_last) continue;
      if (const std::string found = moment.compare(); !found.empty()) return found;
    }
  }
  return differences(world.life, world.history);
}

}  // namespace

TEST_CASE("view: keeps its moment while the applier goes on" * needs(Privilege::files)) {
  for_seeds(45, [](uint64_t seed) { return run(seed); });
}

TEST_CASE("view: the model finds the planted bugs" * needs(Privilege::files)) {
  const auto finds = [](ViewFaults faults, const std::string& what) {
    for (uint64_t seed = 1; seed < 200; seed++)
      if (run(seed, faults) == what) return true;
    return false;
  };
  CHECK(finds({.skips_overwrite = true}, "content"));
  CHECK(finds({.skips_truncation = true}, "content"));
  CHECK(finds({.skips_rename = true}, "names"));
}

TEST_CASE("view: begins only after a replay, and ends before a resync" * needs(Privilege::files)) {
  World world(1, ApplyMode::replay);
  world.step(50);
  const Moment moment = world.ask();
  REQUIRE(world.apply());
  CHECK(!moment.view->is_pinned());
  world.applier->end_replay();
  REQUIRE(world.apply());
  REQUIRE(moment.view->is_pinned());
  CHECK(moment.compare() == "");
  for (size_t i = 1; i < Views::max_lasting; i++) CHECK(world.ask().view->is_pinned());
  CHECK(!world.views.add(view_of(world.life, {})));

  REQUIRE(world.applier->begin_resync({}) == 0);
  CHECK(moment.view->ended() == ViewEnd::resync);
  FileId id;
  CHECK(!moment.view->lookup(1, "a", id));
}

TEST_CASE("view: may be released while the applier saves for it" * needs(Privilege::files)) {
  for_seeds(30, [](uint64_t seed) {
    World world(seed);
    world.step(100);
    REQUIRE(world.apply());
    const Moment moment = world.ask();
    world.step(300);
    world.submit();
    while (moment.view->space().bytes() == 0 && moment.view->lasts()) std::this_thread::yield();
    world.views.end(ViewEnd::stop);
    world.views.release(moment.view);
    CHECK(moment.view->memory() == 0);
    CHECK(!world.views.any());
    REQUIRE(world.apply());
    return differences(world.life, world.history);
  });
}

TEST_CASE("full disk: the applier takes the space of a view" * needs(Privilege::mounts)) {
  const SmallDisk disk;
  World world(2);
  world.step(1000);
  const Moment moment = world.ask();
  world.step(3000);
  REQUIRE(world.apply());
  REQUIRE(moment.view->lasts());
  disk.leave(0);
  // The reader is slow to let go, so the applier finds the disk full.
  moment.view->end(ViewEnd::stop);
  const std::jthread reader([&] {
    usleep(50'000);
    world.views.release(moment.view);
  });
  world.step(20);
  REQUIRE(world.apply());
  CHECK(differences(world.life, world.history) == "");
}
