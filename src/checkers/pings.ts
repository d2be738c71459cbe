/** Pings several hosts as one check. */
import { anyAnswer, type Names, probeHost, systemNames, unresolved } from '../system/names.ts';
import type { Pinger } from './ping.ts';

interface PingDeps {
  readonly names?: Names;
  readonly pinger: Pick<Pinger, 'ping'>;
}

/** Returns null if at least one of the witnesses answers, otherwise the reason. */
export async function pingWitnesses(
  deps: PingDeps,
  addrs: string,
  signal: AbortSignal,
): Promise<string | null> {
  const why = await anyAnswer(
    hostsIn(addrs).map(async (host) => {
      const found = await pingHost(deps, host, signal);
      return found === undefined ? unresolved(host) : found;
    }),
  );
  return why === null ? null : `no witness answers (${why})`;
}

/**
 * Returns null if enough of the hosts answer, otherwise the reason. Returns undefined if that depends on a name that has
 * never been resolved.
 */
export async function pingHosts(
  deps: PingDeps,
  { addr, need }: { readonly addr: string; readonly need: 'any' | 'all' },
  signal: AbortSignal,
): Promise<string | null | undefined> {
  let isUnknown = false;
  const answers = hostsIn(addr).map(async (host) => {
    const found = await pingHost(deps, host, signal);
    if (found !== undefined) return found;
    isUnknown = true;
    return need === 'any' ? unresolved(host) : null;
  });
  if (need === 'any') {
    const why = await anyAnswer(answers);
    return why !== null && isUnknown ? undefined : why;
  }
  const silent = (await Promise.all(answers)).filter((why) => why !== null);
  if (silent.length > 0) return silent.join('; ');
  return isUnknown ? undefined : null;
}

function pingHost(
  { names = systemNames, pinger }: PingDeps,
  host: string,
  signal: AbortSignal,
): Promise<string | null | undefined> {
  return probeHost(names, host, (addr) => pinger.ping(addr, signal));
}

function hostsIn(addrs: string): readonly string[] {
  return addrs.split(/\s+/).filter((addr) => addr !== '');
}
