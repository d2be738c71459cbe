/**
 * `dead-port [--rounds N] [--rows LIST]`: measures how long clients wait when the switch port of
 * their server drops all frames, while its link stays up.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { AllKinds, type Layout } from '../test/support/lab/all-kinds.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { plain } from './suite/statistics.ts';

const rows = ['nothing', 'heartbeats', 'replication', 'everything'] as const;
const columns = ['mirror', 'floating address', 'farm, invisible', 'farm, directed'];

/** Returns the longest wait of any client of each module, in the order of the columns. */
async function roundOf(site: AllKinds): Promise<readonly number[]> {
  const { lab } = site.pair;
  const loads = [...site.loads.values()];
  await site.whole();
  const { active } = await site.gather();
  await delay(1000 + Math.random() * 1000);
  await site.served();
  await Promise.all(loads.map((load) => load.mark('dead')));
  await lab.cutAll(active.name, 'both', 0);
  await delay(100);
  await site.served();
  const seen = await Promise.all(loads.map((load) => load.stats()));
  await lab.heal();
  return seen.map(({ longestGapUs }) => longestGapUs / 1000);
}

export const bench: Bench = {
  name: 'dead-port',
  needsRoot: true,
  options: { rounds: { type: 'string' }, rows: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 1 : 4, 1, 8);
    const worst = new Map<Layout['shares'], readonly number[]>();
    for (const shares of run.some('rows', rows)) {
      const thirdParty = shares === 'nothing' || shares === 'heartbeats' ? 'gateway' : 'witness';
      const site = await AllKinds.up({ shares, thirdParty });
      try {
        for (let round = 1; round <= rounds; round++) {
          run.say(shares, round, rounds);
          const waits = await roundOf(site);
          worst.set(
            shares,
            waits.map((ms, at) => Math.max(ms, worst.get(shares)?.[at] ?? 0)),
          );
        }
      } finally {
        await site.pair.down();
      }
    }
    return {
      title: `how long clients wait when a switch port dies; ${rounds} rounds each`,
      tables: [
        {
          title: 'longest wait of any client, by what else uses the port, ms',
          columns: columns.map((name) => ({ name, digits: 0 })),
          rows: [...worst].map(([name, waits]) => ({
            name,
            cells: waits.map((ms, at) =>
              name === 'nothing' && columns[at] === 'farm, directed' ? null : plain(ms),
            ),
          })),
        },
      ],
      targets: [...worst].map(([shares, waits]) => ({
        id: `dead-port-${shares}`,
        what: `port shared with ${shares}: longest wait, ms`,
        figure: plain(Math.max(...waits)),
        digits: 0,
        relation: '<=',
        limit: 3000,
      })),
      facts: { order: 'no seed: servers in turn, at random moments; no warm-up: all rounds count' },
    };
  },
};
