/** Moves everything that runs on this server to the others, as far as there are any, and stops its modules. */
import { AutomaticMirror } from './mirror/automatic/runner.ts';
import type { Hosted } from './hosted-module.ts';

/** Part of the time that clients and connections have to move. The rest is for the scripts that stop. */
const movingShare = 0.5;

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

async function move(hosted: Hosted, byMs: number): Promise<void> {
  const { farm } = hosted;
  if (farm !== null && farm.running && farm.status().members.length > 1) {
    farm.dispatch({ kind: 'drain', on: true });
    await farm.drained(byMs);
  }
  // Without the other server, the state is ALONE.
  const isPrimary = (): boolean => hosted.status().state === 'PRIM';
  if (!(hosted instanceof AutomaticMirror) || !isPrimary()) return;
  await hosted.awaitBacklog('stop');
  if (isPrimary()) await hosted.swap(true);
}
