/** Moves everything that runs on this server to the others, as far as there are any, and stops its modules. */
import { within } from '../system/time-limit.ts';
import { noticeMsOf } from './farm/notice.ts';
import { AutomaticMirror } from './mirror/automatic/runner.ts';
import type { Hosted } from './hosted-module.ts';

/** Part of the time that clients and connections have to move. The rest is for the scripts that stop. */
const movingShare = 0.5;
/** A shutdown waits this long for connections and backlogs, besides the time that a balancer needs. */
const shutdownMs = 10_000;

/** Resolves when no module is running any more. A module whose scripts take longer does not hold up the others. */
export async function leaveServer(
  modules: readonly Hosted[],
  nowMs: number,
  byMs: number,
): Promise<void> {
  const movingMs = (byMs - nowMs) * movingShare;
  const late = new Promise((resolve) => setTimeout(resolve, movingMs).unref());
  await Promise.allSettled(
    modules.map(async (hosted) => {
      await Promise.race([move(hosted, nowMs + movingMs).catch(() => undefined), late]);
      await hosted.command('stop');
    }),
  );
}

/** Drains the farms and lets the secondaries catch up, while all applications still serve. Their stop then hands over. */
export async function prepareShutdown(modules: readonly Hosted[], nowMs: number): Promise<void> {
  await Promise.allSettled(
    modules.map((hosted) => {
      const limitMs = shutdownMs + noticeMsOf(hosted.config);
      return within(limitMs, prepareMove(hosted, nowMs + limitMs), () => undefined);
    }),
  );
}

/** Without the other server, the state is ALONE. */
const canHandOver = (hosted: Hosted): hosted is AutomaticMirror =>
  hosted instanceof AutomaticMirror && hosted.status().state === 'PRIM';

async function move(hosted: Hosted, byMs: number): Promise<void> {
  await prepareMove(hosted, byMs);
  if (canHandOver(hosted)) await hosted.swap(true);
}

async function prepareMove(hosted: Hosted, byMs: number): Promise<void> {
  const { farm } = hosted;
  if (farm !== null && farm.running && farm.status().members.length > 1) {
    farm.dispatch({ kind: 'drain', on: true });
    await farm.drained(byMs);
  }
  if (canHandOver(hosted)) await hosted.awaitBacklog('stop');
}
