/** Watches the memory of a sandbox from inside, where /proc shows only its own processes. */
import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { textOf } from '../../machine/places.ts';

const lookMs = 250;

const figureIn = (file: string, name: string): number =>
  Number(new RegExp(`^${name}:?\\s+(\\d+)`, 'm').exec(textOf(file))?.[1] ?? 0);

const bytesOfAll = (file: string, name: string): number =>
  readdirSync('/proc')
    .filter((pid) => /^\d+$/.test(pid))
    .reduce((sum, pid) => sum + 1024 * figureIn(`/proc/${pid}/${file}`, name), 0);

/** Returns how many processes of the server the kernel has killed for lack of memory. */
export const oomKills = (): number => figureIn('/proc/vmstat', 'oom_kill');

/** Resolves when the processes use more than this. A kernel may lack the memory controller. */
export async function untilMemoryExceeds(bytes: number): Promise<void> {
  // The first figure is cheap, but counts a shared page once for each process.
  while (
    bytesOfAll('status', 'RssAnon') <= bytes ||
    bytesOfAll('smaps_rollup', 'Pss_Anon') <= bytes
  )
    await delay(lookMs, null, { ref: false });
}
