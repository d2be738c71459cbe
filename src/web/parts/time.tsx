/** A moment in local time, with its exact value for those who hover or copy it. */
import { useEffect, useState } from 'preact/hooks';
import { duration, exact, moment } from '../lib/text.ts';

export function Time({ at }: { readonly at: number }) {
  return (
    <time dateTime={new Date(at).toISOString()} title={exact(at)}>
      {moment(at)}
    </time>
  );
}

/** Returns the present time, and draws the component again each second. */
export function useNow(): number {
  const [, redraw] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => redraw((count) => count + 1), 1000);
    return () => clearInterval(timer);
  }, []);
  return Date.now();
}

/** Counts up from a moment of `performance.now()`. */
export function Since({ from }: { readonly from: number }) {
  useNow();
  return <>{duration(Math.max(1000, Math.floor((performance.now() - from) / 1000) * 1000))}</>;
}
