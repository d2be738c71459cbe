#pragma once
#include <cstdint>
#include <functional>

/**
 * During a pause, a secondary's files stay as they are, while its journal goes on acknowledging. A
 * rehearsal needs that for its view of the copy.
 */
namespace holdfast::replica {

/** The states after `held` say why the last pause has ended. */
enum class PauseState { none, asked, held, takeover, journal, resync, failure, exit, timeout };

inline const char* name_of(PauseState state) {
  constexpr const char* names[] = {"none",   "asked",   "held", "takeover", "journal",
                                   "resync", "failure", "exit", "timeout"};
  return names[static_cast<int>(state)];
}

/** Both functions are called with a lock that the receiving thread needs, so they must not wait. */
struct Pause {
  uint64_t backlog = 0;              // it ends when more bytes wait in the journal
  std::function<PauseState()> look;  // returns `held`, or another reason to end it
  std::function<void()> ended;       // called before the files change again
};

/** A planted bug (faults.h): returns true if this reason does not end a pause. */
[[gnu::weak]] bool pause_outlasts(PauseState reason);

}  // namespace holdfast::replica
