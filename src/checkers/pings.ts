/** Turns pings into a check: of several hosts, and with several packets. */
import { anyAnswer, type Names, probeHost, systemNames, unresolved } from '../system/names.ts';
import type { Pinger } from './ping.ts';

interface PingDeps {
  readonly names?: Names;
  readonly pinger: Pick<Pinger, 'ping'>;
}

/** Even the shortest time limit of a check, one second, leaves room for three requests. */
const repeatMs = 300;

/** Returns a pinger that repeats its request until one is answered, so that a lost packet is no failure. */
export function repeating(pinger: PingDeps['pinger']): PingDeps['pinger'] {
  return {
    ping(addr, signal) {
      const done = new AbortController();
      let timer: NodeJS.Timeout | undefined;
      return new Promise<string | null>((resolve) => {
        const send = () =>
          void pinger.ping(addr, AbortSignal.any([signal, done.signal])).then(resolve);
        timer = setInterval(send, repeatMs).unref();
        send();
      }).finally(() => {
        clearInterval(timer);
        done.abort();
      });
    },
  };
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
