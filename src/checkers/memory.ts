/** Watches the memory of a systemd unit for leaks, which are only worth an alert. */
import { readFile } from 'node:fs/promises';
import { findLeak, type MemoryHistory, noteMemory } from '../core/checks/memory-leak.ts';
import type { Checker, CheckerDeps } from './checker.ts';
import { startPolling } from './poll.ts';
import { groupFile, hostSystemd, showUnit, type Systemd, whyNoSystemd } from './systemctl.ts';

const intervalMs = 60_000;
const timeoutMs = 30_000;

export function startMemory(
  config: { readonly unit: string },
  resource: string,
  deps: Pick<CheckerDeps, 'timers' | 'report' | 'warn'>,
  systemd: Systemd = hostSystemd,
): Checker {
  let history: MemoryHistory = [];
  /** Why the memory could not be measured the last time, or null if it could. */
  let told: string | null | undefined;

  const measure = async (signal: AbortSignal): Promise<number | string> => {
    const without = whyNoSystemd(systemd);
    if (without !== null) return without;
    const { group } = await showUnit(config.unit, systemd, signal);
    if (group === '') return 'the unit has no processes';
    const file = groupFile(systemd, group, 'memory.stat');
    if (file === null) return 'the kernel does not account for its memory in cgroup2';
    // Without the page cache and other memory that the kernel can take back.
    const anon = /^anon (\d+)$/m.exec(await readFile(file, 'utf8'))?.[1];
    return anon === undefined ? 'the kernel does not say how much memory it uses' : Number(anon);
  };

  const poll = startPolling({
    intervalMs,
    timeoutMs,
    failures: 1,
    onTimeout: 'warn',
    promptly: true,
    timers: deps.timers,
    async probe(signal) {
      const found = await measure(signal).catch((error: unknown) => String(error));
      if (signal.aborted) return undefined;
      if (typeof found === 'string') {
        if (found !== told) deps.report({ resource, state: 'init', reason: found });
        told = found;
        return undefined;
      }
      if (told !== null) deps.report({ resource, state: 'up', reason: 'is measured' });
      told = null;
      history = noteMemory(history, found, deps.timers.nowMs());
      const leak = findLeak(history);
      const [from, to] = [leak?.from ?? 0, leak?.to ?? 0].map((bytes) =>
        Math.round(bytes / 2 ** 20),
      );
      const text = `the memory of ${config.unit} has been growing for a day, from ${from} to ${to} MiB`;
      deps.warn(resource, leak === null ? null : text);
      return null;
    },
    // The probe reports by itself, because the resource is never down.
    onState: () => undefined,
  });
  return { resource, set: () => false, stop: () => poll.stop() };
}
