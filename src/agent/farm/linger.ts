/**
 * Keeps a server in its farm until the last answers of its stopped application have arrived. The
 * application cannot see that the kernel is still sending them. If the server left too early, the
 * client would get a reset instead of the rest of its answer.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Farm } from './runner.ts';

/** A client may never acknowledge its answer. This is enough for TCP to repeat a packet three times. */
export const lingerMs = 2000;
const lookEveryMs = 50;

/** Resolves once no closed connection has anything left to send, or after `lingerMs`. Never rejects. */
export async function linger(farm: Farm, nowMs: () => number): Promise<void> {
  const endMs = nowMs() + lingerMs;
  // If the sockets cannot be read, it is safer to wait for the time limit.
  while (farm.isHolding() && nowMs() < endMs && (await farm.hasClosing().catch(() => true)))
    await delay(lookEveryMs);
}
