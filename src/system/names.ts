import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { within } from './time-limit.ts';

/** Returns the addresses of a host name; rejects if it cannot be resolved. */
export type Lookup = (name: string) => Promise<readonly string[]>;

/** Addresses of a name are used for this long before the name is looked up again. */
const freshMs = 30_000;
/**
 * The longest time that a check waits for the first lookup of a name. The time limit of a check is
 * meant for the host, not for name resolution.
 */
const patienceMs = 200;

interface Known {
  addrs: readonly string[] | null;
  /** Time of the last lookup, or null while one is under way. */
  atMs: number | null;
  looking: Promise<void>;
}

/**
 * Resolves host names for the agent. Two rules keep an outage of name resolution from becoming an
 * outage of the service. Addresses stay valid until a later lookup succeeds. And only one lookup
 * runs at a time, because each hanging lookup blocks a thread that the agent needs for file access.
 */
export class Names {
  readonly #lookup: Lookup;
  readonly #nowMs: () => number;
  readonly #known = new Map<string, Known>();
  #last: Promise<void> = Promise.resolve();

  constructor(nowMs: () => number, look: Lookup = systemLookup) {
    this.#nowMs = nowMs;
    this.#lookup = look;
  }

  /**
   * Returns the addresses of a name (an address is returned as it is), or null if it has never been
   * resolved.
   */
  async find(name: string, limitMs = patienceMs): Promise<readonly string[] | null> {
    if (isIP(name) !== 0) return [name];
    // `localhost` never needs a name server (RFC 6761).
    if (name.toLowerCase() === 'localhost') return ['127.0.0.1', '::1'];
    const known = this.#refreshed(name);
    if (known.addrs === null) await within(limitMs, known.looking, () => null);
    return known.addrs;
  }

  /** Returns the addresses that a name had at its last lookup, without starting another one. */
  last(name: string): readonly string[] {
    return isIP(name) === 0 ? (this.#known.get(name)?.addrs ?? []) : [name];
  }

  #refreshed(name: string): Known {
    const found = this.#known.get(name);
    const isFresh =
      found !== undefined &&
      (found.atMs === null || (found.addrs !== null && this.#nowMs() - found.atMs < freshMs));
    if (isFresh) return found;
    const known: Known = found ?? { addrs: null, atMs: null, looking: Promise.resolve() };
    known.atMs = null;
    known.looking = this.#last.then(async () => {
      try {
        known.addrs = await this.#lookup(name);
      } catch {
        // Known addresses stay valid. If there are none, the check reports that the name is not
        // resolved.
      }
      known.atMs = this.#nowMs();
    });
    this.#last = known.looking;
    this.#known.set(name, known);
    return known;
  }
}

/** The instance that this process shares. */
export const systemNames = new Names(() => performance.now());

/**
 * Probes all addresses of a host in parallel. Returns null if one of them answers, otherwise the
 * reasons. Returns undefined if the name has never been resolved, because that says nothing about
 * the host.
 */
export async function probeHost(
  names: Names,
  host: string,
  probe: (addr: string) => Promise<string | null>,
): Promise<string | null | undefined> {
  const addrs = await names.find(host);
  return addrs === null ? undefined : anyAnswer(addrs.map(probe));
}

/** Returns null as soon as one of the probes succeeds, otherwise all reasons. It does not wait for silent ones. */
export function anyAnswer(probes: readonly Promise<string | null>[]): Promise<string | null> {
  return new Promise((resolve, reject) => {
    const noting = probes.map(async (probe) => {
      const why = await probe;
      if (why === null) resolve(null);
      return why;
    });
    Promise.all(noting).then((whys) => resolve(whys.join('; ')), reject);
  });
}

/** The reason that a check gives while it cannot judge its host. */
export const unresolved = (host: string): string => `the name ${host} is not resolved yet`;

/** Resolves a name with the resolver of this server. */
export async function systemLookup(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true });
  return found.map(({ address }) => address);
}
