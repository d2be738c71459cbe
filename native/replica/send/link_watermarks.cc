#include "replica/send/link.h"
#include "replica/state/watermark_file.h"

// Keeping the watermarks of a link (watermarks.h), on its thread.

namespace holdfast::replica {

/** Notes how far the copy has acknowledged the stream. */
void Link::raise_watermark() {
  if (!exchanges_watermarks_) return;
  // An acknowledgement has only an LSN, but the ring also knows the epoch of what it has freed.
  const Tail freed = ring_.before_first();
  if (freed.lsn > callers_.durable()) return;
  const bool shared = !options_.distant && peer_whole_.load();
  options_.watermarks->acknowledge({peer_node_.load(), Position::of(freed)}, shared);
}

/** Sends the watermarks if they have been saved since the last time. */
void Link::tell_watermarks() {
  if (!exchanges_watermarks_ || !sender_.streaming()) return;
  const uint64_t version = options_.watermarks->version();
  if (version == watermarks_told_) return;
  watermarks_told_ = version;
  const Watermarks saved = options_.watermarks->saved();
  sender_.post(Frame::watermark, WatermarkBody{saved.sent_to(peer_node_.load()), saved.shared});
}

}  // namespace holdfast::replica
