/**
 * Reads server-sent events with `fetch`. Unlike EventSource, this notices within moments that a server has died
 * without closing the connection, and reports a refusal.
 */
import { Refusal, send } from './api.ts';

/** The server sends an event at least twice a second, even if nothing happens. */
const silenceMs = 1600;
const retryMs = 300;
/** The longest wait for the first event of a connection. */
const connectMaxMs = 20_000;

/** What the attempts so far have shown about the speed of the line and the server. */
interface Pace {
  /** How long the next attempt waits for its first event. */
  connectMs: number;
}

export interface Listener {
  readonly onEvent: (kind: string, data: string) => void;
  /** Called with false as soon as the server is silent, and with true when it speaks again. */
  readonly onLive: (isLive: boolean) => void;
}

/** Follows a stream, reconnecting for as long as needed, until `signal` aborts or the session ends. */
export async function follow(path: string, listener: Listener, signal: AbortSignal): Promise<void> {
  const pace: Pace = { connectMs: connectMaxMs };
  while (!signal.aborted) {
    const isOver = await readOnce(path, listener, signal, pace);
    if (isOver || signal.aborted) return;
    listener.onLive(false);
    await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}

/** Returns true if the server refuses for good. */
async function readOnce(
  path: string,
  listener: Listener,
  signal: AbortSignal,
  pace: Pace,
): Promise<boolean> {
  const silence = new AbortController();
  const stop = (): void => silence.abort();
  const beganMs = performance.now();
  let latencyMs: number | null = null;
  // An old picture is marked at once, but a slow connection gets more time, because a new one would be no faster.
  const markLater = () => setTimeout(() => listener.onLive(false), silenceMs);
  let stale = markLater();
  let timer = setTimeout(() => {
    pace.connectMs = Math.min(2 * pace.connectMs, connectMaxMs);
    stop();
  }, pace.connectMs);
  signal.addEventListener('abort', stop, { once: true });
  try {
    const headers = { accept: 'text/event-stream' };
    const { body } = await send(path, { signal: silence.signal, headers });
    if (body === null) return false;
    const parse = parser(listener.onEvent);
    // Not all browsers can iterate over a stream.
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    for (;;) {
      // oxlint-disable-next-line no-await-in-loop
      const { done, value } = await reader.read();
      if (done) return false;
      latencyMs ??= performance.now() - beganMs;
      // A new connection also needs the round trips of TCP and TLS.
      pace.connectMs = Math.min(silenceMs + 3 * latencyMs, connectMaxMs);
      clearTimeout(stale);
      clearTimeout(timer);
      stale = markLater();
      timer = setTimeout(stop, silenceMs + latencyMs);
      listener.onLive(true);
      parse(value);
    }
  } catch (error) {
    // Everything else, such as a server that is starting, may be over soon.
    return error instanceof Refusal && error.status === 401;
  } finally {
    clearTimeout(stale);
    clearTimeout(timer);
    signal.removeEventListener('abort', stop);
    // Ends the request if the loop was left for another reason than its end.
    stop();
  }
}

/** Returns a function that takes the text of a stream in any pieces. */
export function parser(onEvent: Listener['onEvent']): (chunk: string) => void {
  let rest = '';
  let kind = 'message';
  let data: string[] = [];
  return (chunk) => {
    const lines = (rest + chunk).split(/\r?\n/);
    rest = lines.pop() ?? '';
    for (const line of lines) {
      if (line === '') {
        if (data.length > 0) onEvent(kind, data.join('\n'));
        kind = 'message';
        data = [];
      } else if (line.startsWith('event:')) kind = line.slice(6).trim();
      else if (line.startsWith('data:')) data.push(line.slice(5).replace(/^ /, ''));
    }
  };
}
