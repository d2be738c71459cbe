/** What surrounds a list of records: new ones above it, and older ones below. */
import { useState } from 'preact/hooks';
import type { Entry, Feed } from '../lib/feed.ts';
import { list, plural } from '../lib/text.ts';

/** Lets new entries in. It floats above the list, so that nothing moves when it appears. */
export function Fresh({ count, onShow }: { readonly count: number; readonly onShow: () => void }) {
  return (
    <div class="fresh" aria-live="polite">
      {count > 0 && (
        <button type="button" class="primary" onClick={onShow}>
          Show {plural(count, 'new entry', 'new entries')}
        </button>
      )}
    </div>
  );
}

export function Older({
  feed,
}: {
  readonly feed: Pick<Feed<Entry>, 'hasOlder' | 'cutOff' | 'older'>;
}) {
  const [isBusy, setIsBusy] = useState(false);
  const read = async (): Promise<void> => {
    setIsBusy(true);
    await feed.older();
    setIsBusy(false);
  };
  if (feed.hasOlder.value) {
    return (
      <button type="button" disabled={isBusy} onClick={() => void read()}>
        {isBusy ? 'Reading …' : 'Show older entries'}
      </button>
    );
  }
  const cutOff = feed.cutOff.value;
  if (cutOff.length === 0) return null;
  return (
    <p class="muted">
      The list ends here, because {list(cutOff)} returns only its last 1000 entries.
    </p>
  );
}
