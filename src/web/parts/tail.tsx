/** The end of a log as it grows. */
import { useEffect, useState } from 'preact/hooks';
import { call, on } from '../lib/api.ts';
import { server } from '../lib/live.ts';
import { ErrorNotice, Notice } from './notice.tsx';
import { LogText } from './log-text.tsx';

const few = 1000;
const most = 10_000;
const pollMs = 2000;

export function Tail({
  node,
  module = null,
  label,
}: {
  readonly node: string;
  /** Null for the log of the agent. */
  readonly module?: string | null;
  readonly label: string;
}) {
  const [lines, setLines] = useState<readonly string[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  const [count, setCount] = useState(few);
  const [isPaused, setIsPaused] = useState(false);
  const [isReading, setIsReading] = useState(false);
  const isSilent = server(node)?.error !== null;
  const isHeld = isPaused || isReading;
  useEffect(() => {
    if (isHeld || isSilent) return undefined;
    const stop = new AbortController();
    const { signal } = stop;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const read = async (): Promise<void> => {
      if (!document.hidden) {
        const query = new URLSearchParams({
          lines: `${count}`,
          ...(module === null ? {} : { module }),
        });
        try {
          const fresh = await call<readonly string[]>(on(node, `/log?${query.toString()}`), {
            signal,
          });
          setLines((former) => (isSame(former, fresh) ? former : fresh));
          setError(null);
        } catch (cause) {
          if (!signal.aborted) setError(cause);
        }
      }
      if (!signal.aborted)
        timer = setTimeout(() => void read(), count === few ? pollMs : 3 * pollMs);
    };
    void read();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [node, module, count, isHeld, isSilent]);
  return (
    <>
      {isSilent && (
        <Notice tone="warn">
          <p>{node} does not answer, so its log stands still.</p>
        </Notice>
      )}
      {error !== null && !isSilent && <ErrorNotice error={error} />}
      {lines === null && error === null && !isSilent && <p class="muted">Reading the log …</p>}
      {lines?.length === 0 && (
        <p class="muted">The log is empty. What the scripts print will appear here.</p>
      )}
      {lines !== null && lines.length > 0 && (
        <LogText lines={lines} label={label} onRead={setIsReading}>
          <button type="button" aria-pressed={isPaused} onClick={() => setIsPaused(!isPaused)}>
            {isPaused ? 'Continue' : 'Pause'}
          </button>
          {count < most && lines.length >= count && (
            <button type="button" onClick={() => setCount(most)}>
              Read {most.toLocaleString()} lines
            </button>
          )}
          <span class="muted" role="status">
            {isPaused
              ? 'Paused'
              : isReading
                ? 'Stands still while you read; continues at the end'
                : 'Live'}
          </span>
        </LogText>
      )}
    </>
  );
}

function isSame(former: readonly string[] | null, fresh: readonly string[]): boolean {
  return (
    former !== null &&
    former.length === fresh.length &&
    former.every((line, at) => line === fresh[at])
  );
}
