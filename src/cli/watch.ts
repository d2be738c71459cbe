/** Refreshes an output whenever the event journal of the node grows, until Ctrl-C. */
import { setTimeout as delay } from 'node:timers/promises';
import type { AgentClient } from '../client/client.ts';
import { HoldfastError } from '../errors.ts';
import { errorLines, exitCodes } from './exit.ts';
import type { Io } from './io.ts';
import { lackOfRight } from './rights.ts';

/** The delay after an event before the screen is refreshed, because events often come in bursts. */
const settleMs = 150;
/** The longest time between two refreshes, because counters and ages change without events. */
const refreshMs = 2000;
/** The delay between attempts while the agent does not answer. */
const retryMs = 1000;

const clearScreen = '\u001b[H\u001b[J';

/**
 * Prints `screen()` at once, after each event of the module (or any event if it is null) and every
 * two seconds. On a terminal, each output replaces the previous one. Otherwise, or with `json`, it
 * is printed only if it differs. While the agent does not answer, prints the error and tries again.
 */
export async function watch(
  io: Io,
  client: AgentClient,
  module: string | null,
  screen: () => Promise<string>,
  json: boolean,
): Promise<void> {
  const interrupt = io.untilInterrupt();
  let last = '';
  const show = (text: string): void => {
    if (io.tty && !json) io.out(`${clearScreen}${text}`);
    else if (text !== last) io.out(json || last === '' ? text : `\n${text}`);
    last = text;
  };
  while (!interrupt.aborted) {
    const round = new AbortController();
    const stop = AbortSignal.any([interrupt, round.signal]);
    const wake = new Wake();
    const ring = (): void => wake.ring();
    interrupt.addEventListener('abort', ring);
    const listening = listen(client, module, stop, wake);
    try {
      show(await screen());
      while (!interrupt.aborted && !wake.ended) {
        await wake.wait(refreshMs);
        if (!interrupt.aborted) show(await screen());
      }
    } catch (error) {
      if (!(error instanceof HoldfastError) || error.exit !== exitCodes.unavailable) throw error;
      // Trying again would not help.
      if (lackOfRight(error, io.paths) !== null) throw error;
      if (!json) show(errorLines(error.toRecord()));
    } finally {
      interrupt.removeEventListener('abort', ring);
      round.abort();
      await listening;
    }
    await delay(retryMs, undefined, { signal: interrupt }).catch(() => undefined);
  }
}

/** Lets events wake the loop that refreshes the screen. */
class Wake {
  ended = false;
  #set = false;
  #release: (() => void) | null = null;

  ring(): void {
    this.#set = true;
    this.#release?.();
  }

  /**
   * Resolves shortly after the next ring, or after timeoutMs. A ring since the previous call
   * counts, too.
   */
  async wait(timeoutMs: number): Promise<void> {
    if (!this.#set) {
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, timeoutMs);
        this.#release = () => {
          clearTimeout(timer);
          resolve();
        };
      });
      this.#release = null;
    }
    if (this.#set) await delay(settleMs);
    this.#set = false;
  }
}

async function listen(
  client: AgentClient,
  module: string | null,
  signal: AbortSignal,
  wake: Wake,
): Promise<void> {
  try {
    const [newest] = await client.events({ limit: 1 });
    for await (const _ of client.followEvents({ after: newest?.seq ?? 0, module, signal })) {
      wake.ring();
    }
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    // The next refresh reports the error.
  } finally {
    wake.ended = true;
    wake.ring();
  }
}
