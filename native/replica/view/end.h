#pragma once

namespace holdfast::replica {

/** Why a view has ended. Only with `released` has it lasted as long as it was needed. */
enum class ViewEnd { none, released, takeover, stop, resync, failure, space, memory, lag };

struct ViewEndText {
  const char *name, *sentence;
};

inline ViewEndText text_of(ViewEnd end) {
  constexpr ViewEndText texts[] = {
      {"none", ""},
      {"released", "it was no longer needed"},
      {"takeover", "this server is changing its role"},
      {"stop", "this server has stopped being the secondary"},
      {"resync", "the copy is being resynchronised"},
      {"failure", "the copy could not be read or written"},
      {"space", "the disk of the copy is nearly full"},
      {"memory", "so much has changed that the view has reached its memory limit"},
      {"lag", "saving truncated or removed files would have held replication back"}};
  return texts[static_cast<int>(end)];
}

}  // namespace holdfast::replica
