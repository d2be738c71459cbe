/**
 * Planted bugs. Each one removes a guard. The simulator must find every one of them. Otherwise, finding no bug in
 * the product proves nothing.
 */
import { farmRules } from '../core/farm/rules.ts';
import { nobody } from '../core/farm/types.ts';
import { shares } from '../core/farm/bucket-table.ts';
import type { FarmRules } from '../core/farm/rules.ts';
import { type FaultKind, planHearsay, planStandby, planStandstill } from './faults.ts';
import type { KeeperGuards } from './keeper.ts';
import type { SimOptions } from './run.ts';

export interface Mutant extends SimOptions {
  readonly name: string;
  /** At least one of these rules must be broken. */
  readonly breaks: readonly string[];
}

function plant(
  name: string,
  breaks: readonly string[],
  rules: Partial<FarmRules>,
  faults: readonly FaultKind[] = [],
): Mutant {
  const mutant = { name, breaks, rules: { ...farmRules, ...rules } };
  return faults.length === 0 ? mutant : { ...mutant, faults };
}

function plantKeeper(
  name: string,
  guards: Partial<KeeperGuards>,
  faults: readonly FaultKind[] = [],
): Mutant {
  const mutant = { name, breaks: ['two answers'], guards };
  return faults.length === 0 ? mutant : { ...mutant, faults };
}

/**
 * Assigns whole ranges in order, whatever the previous table was. The shares are right, but buckets move
 * needlessly.
 */
const rangesTable: FarmRules['table'] = (weights, previous) => {
  const counts = shares(weights, []);
  const table = new Uint8Array(previous.length).fill(nobody);
  let b = 0;
  for (const [slot, { node }] of weights.entries()) {
    table.fill(node, b, b + (counts[slot] ?? 0));
    b += counts[slot] ?? 0;
  }
  return table;
};

export const mutants: readonly Mutant[] = [
  plant('gainer starts before the loser has let go', ['two answers'], { mayTake: () => true }),
  plant('a bucket is handed over before its owner relays', ['two answers'], {
    mayHandOver: () => true,
  }),
  plant('owner is not quiet while another holds', ['reset of a live connection'], {
    isQuiet: () => false,
  }),
  plant('a holder answers for a view that it does not have yet', ['reset of a live connection'], {
    tagOf: () => 0,
  }),
  plant(
    'a hung node is taken over before its lease lapsed',
    ['two answers'],
    { lapseAfterMs: () => 0 },
    ['agentPause'],
  ),
  plant('a member takes an older view', ['view goes back', 'two answers'], {
    mayAdopt: () => true,
  }),
  {
    ...plant('an excluded node goes on', ['two answers'], { excludes: () => false }, [
      'oneWay',
      'pairCut',
      'deaf',
    ]),
    // The lease would end a moment later.
    guards: { givesWay: false },
  },
  {
    ...plant('a warning about a server that hears nobody is ignored', ['two answers'], {
      heedsWarning: () => false,
    }),
    faults: [],
    scene: planHearsay,
  },
  plant('a leader includes a node that does not hear it', ['not served', 'served, then not'], {
    mayInclude: (peer) => peer.reach !== 'silent',
  }),
  plant('a holder is forgotten by an old walk', ['reset of a live connection'], {
    walkCounts: () => true,
    reportCounts: () => true,
  }),
  plant('a node that is not ready stays open', ['open though not ready'], {
    mayOwnUnready: () => true,
  }),
  plant('a claim is used as soon as it is made', ['two answers'], { settleMs: () => 0 }),
  plant('a new agent resumes a claim that has ended', ['two answers'], { resumes: () => true }),
  plant('a leader issues although another may act', ['two answers'], { mayIssue: () => true }, [
    'pairCut',
    'deaf',
    'power',
  ]),
  plantKeeper('the lease ignores that members do not echo', { echoCap: false }),
  plantKeeper(
    'the lease ignores a node that was left out and does not know',
    { strangersCap: false },
    ['oneWay', 'agentPause'],
  ),
  plantKeeper('the lease forgets a deaf node as soon as it is not heard', { deafCap: false }, [
    'deaf',
    'oneWay',
  ]),
  plantKeeper(
    'a lapsed lease comes back before the newest view is enforced',
    { noRevival: false },
    ['oneWay', 'agentPause'],
  ),
  plantKeeper('a server goes on beside one that serves and cannot hear it', { givesWay: false }, [
    'agentPause',
    'pairCut',
    'deaf',
  ]),
  plantKeeper('a peer is echoed while it is being taken for dead', { mute: false }, [
    'agentPause',
    'pairCut',
    'oneWay',
  ]),
  plant(
    'a server that hears nobody keeps the farm from those that hear it',
    ['not served'],
    { mayYield: () => false },
    ['hearsNobody'],
  ),
  plant(
    'a server that hears nobody lets go before the others can serve',
    ['nobody serves'],
    { handOverMs: () => 0 },
    ['hearsNobody'],
  ),
  {
    ...plant('a server answers buckets that it has promised to their heir', ['two answers'], {
      isKept: () => true,
    }),
    asks: true,
    faults: [],
    scene: planStandby,
  },
  ...[
    plant('a standby opens before the holder has let go', ['two answers'], { mayTake: () => true }),
    plant(
      'a hung holder is replaced before its lease lapsed',
      ['two answers'],
      { lapseAfterMs: () => 0 },
      ['agentPause'],
    ),
    plant('an unfit holder goes on', ['open though not ready'], { mayOwnUnready: () => true }),
    plant('a higher priority always preempts', ['needless moves'], { holderStays: () => false }),
    plant('a higher priority never preempts', ['not whole again'], { holderStays: (fit) => fit }),
  ].map((mutant) => ({ ...mutant, floats: true })),
  plant('the table moves more than it must', ['needless moves'], { table: rangesTable }),
  {
    name: 'a silent server is taken for dead although its agent answers',
    breaks: ['two answers'],
    inquiry: { isFresh: () => false },
    faults: ['beatsBlocked'],
  },
  {
    name: 'an agent answers for a server that hears, but is not heard',
    breaks: ['not served', 'served, then not', 'nobody serves'],
    inquiry: { minds: () => false },
    faults: ['hearsNobody'],
  },
  {
    name: 'the lease waits for echoes that are lost with the heartbeats',
    breaks: ['not served', 'served, then not'],
    inquiry: { frees: false },
    faults: ['beatsBlocked'],
  },
  {
    name: 'an agent answers for a heartbeat thread that stands still',
    breaks: ['two answers'],
    inquiry: { vouches: false },
    faults: [],
    scene: planStandstill,
  },
  {
    name: 'a server that was taken out of the cluster goes on',
    breaks: ['two answers'],
    admission: { isOut: () => false },
    faults: ['removed'],
  },
];
