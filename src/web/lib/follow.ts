/** Keeps a feed up to date while a page shows it, without moving what somebody reads. */
import { useEffect, useRef, useState } from 'preact/hooks';
import type { RefObject } from 'preact';
import { type Entry, Feed, type Read } from './feed.ts';
import { server } from './live.ts';

const pollMs = 2000;
/** The height of what covers the top of the page. */
const coveredPx = 70;

/** Returns whether new lines above this element would disturb somebody. */
function isRead(box: HTMLElement | null): boolean {
  if (box === null) return false;
  const isScrolled = box.getBoundingClientRect().top < coveredPx;
  const selection = getSelection();
  const isSelected =
    selection !== null && !selection.isCollapsed && box.contains(selection.anchorNode);
  return isScrolled || isSelected || box.matches(':hover') || box.contains(document.activeElement);
}

/** More new entries than this are let into the list even while somebody reads. */
const mostWaiting = 1000;

export interface Followed<R extends Entry> {
  readonly feed: Feed<R>;
  /** Belongs on the element that contains the list. */
  readonly box: RefObject<HTMLDivElement | null>;
}

/** Servers that are silent are not asked, because each request would wait for its timeout. */
export function useFeed<R extends Entry>(nodes: readonly string[], read: Read<R>): Followed<R> {
  const box = useRef<HTMLDivElement>(null);
  const [feed] = useState(() => new Feed(read));
  const all = JSON.stringify(nodes);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isOver = false;
    const poll = async (): Promise<void> => {
      if (!document.hidden) {
        const speaking = (JSON.parse(all) as string[]).filter(
          (node) => server(node)?.error === null,
        );
        await feed.refresh(speaking);
        if (!isRead(box.current) || feed.waiting.value >= mostWaiting) feed.admit();
      }
      if (!isOver) timer = setTimeout(() => void poll(), pollMs);
    };
    void poll();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, [feed, all]);
  return { feed, box };
}
