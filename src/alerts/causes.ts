/**
 * Finds the alert from which another one follows. Only the pairs in this table are folded, so whatever it does not
 * know is an incident of its own.
 */
import { parseAlertId } from '../messages/alert-ids.ts';
import { type AlertName, alertKinds } from '../messages/alert-kinds.ts';
import type { Fact } from './forms.ts';

interface Rule {
  readonly causes: readonly AlertName[];
  readonly effects: readonly AlertName[];
  readonly holds: (cause: Fact, effect: Fact) => boolean;
}

/** Two watchers may notice one fault this far apart, and the clocks of two servers differ a little. */
export const togetherMs = 20_000;
/** The slowest consequence is a risk, which needs two inspections. */
const afterMs = 300_000;

/** Returns the server that reports a fact. Older servers name it only in the key. */
export const reporterOf = ({ node, key }: Fact): string => node ?? prefixOf(key);
const prefixOf = (key: string): string => key.slice(0, key.indexOf('/'));

const together = (cause: Fact, effect: Fact): boolean =>
  Math.abs(effect.sinceWallMs - cause.sinceWallMs) <= togetherMs;
const after = (cause: Fact, effect: Fact): boolean =>
  together(cause, effect) ||
  (effect.sinceWallMs > cause.sinceWallMs && effect.sinceWallMs - cause.sinceWallMs <= afterMs);
const onServer = (cause: Fact, effect: Fact): boolean => reporterOf(cause) === reporterOf(effect);
const inModule = (cause: Fact, effect: Fact): boolean =>
  cause.module !== null && cause.module === effect.module;
/** The effect is about the server that reports the cause, or is reported by it. */
const nearServer = (cause: Fact, effect: Fact): boolean =>
  [reporterOf(effect), effect.cause, prefixOf(effect.key)].includes(reporterOf(cause));

export const cableFaults: readonly AlertName[] = ['link', 'switchPort', 'lanAddress'];
export const lostServers: readonly AlertName[] = ['peerSilent', 'peerHung'];
const diskFaults: readonly AlertName[] = ['filesystem', 'disk', 'full', 'slowDisk'];

// biome-ignore format: This is a table.
const [unreachable, unstored, broken, disturbed] = [
  ['lanDown', 'beatFault', 'peerHeartbeats', 'peerOneWay', 'arbiter', 'channelFailing', 'tunnel', 'distantLost'],
  ['journal', 'audit', 'log', 'deliveries', 'alertsFile', 'record', 'pair', 'epoch'],
  ['local', 'engine', 'vip', 'duplicate', 'bgpSession', 'offer', 'track', 'unfit', 'failing', 'failsOpen', 'ended', 'stopped', 'operator', 'start'],
  ['failed', 'takeover', 'rebalanced', 'handover', 'restarted', 'refused', 'peer', 'alone', 'lease', 'delivery', 'risk'],
] as const satisfies readonly (readonly AlertName[])[];

const lasting = Object.entries(alertKinds).flatMap(([name, kind]) =>
  'isNotice' in kind ? [] : (name as AlertName),
);

/** The deeper cause comes first. An alert never explains one that is a cause further up. */
const rules: readonly Rule[] = [
  {
    causes: cableFaults,
    effects: [...cableFaults, ...lostServers],
    holds: (cause, effect) => onServer(cause, effect) && together(cause, effect),
  },
  {
    causes: cableFaults,
    effects: [...unreachable, 'gateway', 'reach', 'floatRoute', 'dns', 'hook', 'assignment'],
    holds: (cause, effect) => nearServer(cause, effect) && after(cause, effect),
  },
  {
    causes: lostServers,
    effects: [...disturbed, 'lanDown', 'peerHeartbeats', 'peerOff', 'distantLost'],
    holds: (cause, effect) => effect.cause === prefixOf(cause.key),
  },
  {
    causes: lostServers,
    effects: ['handover', 'restarted', 'delivery', 'tunnel', 'arbiter', 'peerOneWay'],
    holds: together,
  },
  {
    causes: ['lanDown', 'peerOneWay', 'peerHeartbeats'],
    effects: [...unreachable, 'peer', 'alone'],
    holds: (cause, effect) =>
      // An arbiter may be in another network, and is asked as soon as one fails.
      (nameOf(effect) === 'arbiter' ? together : after)(cause, effect) &&
      !(nameOf(cause) === 'lanDown' && nameOf(effect) === 'lanDown'),
  },
  {
    causes: diskFaults,
    effects: [...diskFaults, 'volume'],
    holds: (cause, effect) => onServer(cause, effect) && together(cause, effect),
  },
  {
    causes: [...diskFaults, ...unstored],
    effects: unstored,
    holds: (cause, effect) => onServer(cause, effect) && after(cause, effect),
  },
  {
    causes: [...cableFaults, ...diskFaults, ...broken],
    effects: [...broken, ...disturbed, 'backlog', 'busy', 'monitor', 'backupMissed'],
    holds: (cause, effect) =>
      inModule(cause, effect) &&
      after(cause, effect) &&
      // The application may fail on the other server for a reason of its own.
      (onServer(cause, effect) ||
        !isAmong(effect, broken) ||
        (nameOf(cause) === nameOf(effect) && together(cause, effect))),
  },
  {
    causes: ['peer'],
    effects: ['peer', 'alone'],
    holds: (cause, effect) => inModule(cause, effect) && after(cause, effect),
  },
  {
    // A repair comes whenever it comes.
    causes: [
      ...cableFaults,
      ...lostServers,
      'lanDown',
      ...diskFaults,
      ...broken,
      'peer',
      'monitor',
    ],
    effects: ['resynced', 'restarted'],
    holds: (cause, effect) =>
      nameOf(effect) === 'resynced'
        ? isAmong(cause, [...lostServers, 'lanDown']) || inModule(cause, effect)
        : inModule(cause, effect) && onServer(cause, effect),
  },
  { causes: ['arbiter'], effects: ['arbiter'], holds: after },
  {
    causes: ['arbiter', 'monitor', 'busy', 'delivery', 'risk'],
    effects: ['delivery', 'risk', 'refused', 'lease'],
    holds: (cause, effect) =>
      inModule(cause, effect) &&
      after(cause, effect) &&
      (cause.severity === 'critical' ||
        (onServer(cause, effect) && nameOf(cause) !== 'risk' && nameOf(effect) === 'delivery')),
  },
  // Mirrors share their arbiter, and modules may share other risks.
  {
    causes: ['arbiter', 'risk'],
    effects: ['risk'],
    holds: (cause, effect) =>
      after(cause, effect) &&
      (nameOf(cause) === 'risk' ? risksIn(cause) === risksIn(effect) : namesOnlyArbiter(effect)),
  },
  // Several servers report the same about a module.
  {
    causes: lasting,
    effects: lasting,
    holds: (cause, effect) =>
      cause.module !== null && cause.id === effect.id && together(cause, effect),
  },
];

/** Returns the risks in a sentence such as "db is at risk: …; …". */
const risksIn = ({ text }: Fact): string => text.slice(text.indexOf(': ') + 1);
const namesOnlyArbiter = (fact: Fact): boolean =>
  risksIn(fact)
    .split('; ')
    .every((risk) => risk.includes('cannot use the arbiter'));

const nameOf = ({ id }: Fact): AlertName | null => parseAlertId(id).name;

export const isAmong = (fact: Fact, names: readonly AlertName[]): boolean =>
  (names as readonly (AlertName | null)[]).includes(nameOf(fact));

/** Returns true if some alert could explain this one. */
export const mayFollow = (fact: Fact): boolean =>
  rules.some(({ effects }) => isAmong(fact, effects));

function depthOf(fact: Fact): number {
  const depth = rules.findIndex(({ causes }) => isAmong(fact, causes));
  return depth < 0 ? rules.length : depth;
}

/** More than these are not compared, and are incidents of their own. */
const comparedMax = 300;

export class Causes {
  /** One fact for each key, the deepest and oldest first. All servers arrive at the same order. */
  readonly facts: readonly Fact[];
  readonly #roots = new Map<string, Fact>();

  /** @param reports the alerts and notices of all servers, in which a shared alert may appear several times */
  constructor(reports: readonly Fact[]) {
    const sorted = reports
      .map((fact) => ({ fact, depth: depthOf(fact) }))
      .toSorted(
        (one, other) =>
          one.depth - other.depth ||
          one.fact.sinceWallMs - other.fact.sinceWallMs ||
          one.fact.key.localeCompare(other.fact.key, 'en'),
      );
    const byKey = new Map<string, Fact>();
    for (const { fact } of sorted) if (!byKey.has(fact.key)) byKey.set(fact.key, fact);
    this.facts = [...byKey.values()];
    const compared = this.facts.slice(0, comparedMax);
    for (const [index, effect] of compared.entries()) {
      const fitting = rules.filter(({ effects }) => isAmong(effect, effects));
      const cause = compared
        .slice(0, index)
        .find((one) =>
          fitting.some((rule) => isAmong(one, rule.causes) && rule.holds(one, effect)),
        );
      if (cause !== undefined) this.#roots.set(effect.key, this.rootOf(cause) ?? cause);
    }
  }

  /** Returns the first cause of a fact, or null if it is one itself. */
  rootOf({ key }: Pick<Fact, 'key'>): Fact | null {
    return this.#roots.get(key) ?? null;
  }

  has({ key }: Pick<Fact, 'key'>): boolean {
    return this.facts.some((fact) => fact.key === key);
  }

  consequencesOf({ key }: Pick<Fact, 'key'>): readonly Fact[] {
    return this.facts.filter((fact) => this.rootOf(fact)?.key === key);
  }
}
