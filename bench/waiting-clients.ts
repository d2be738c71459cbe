/**
 * `waiting-clients [--connections N] [--rounds N]`: measures when clients that only wait for an answer learn that their
 * connections are gone, counted from the moment at which the virtual IP opens on the other server.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../src/lab/host.ts';
import { waitingClients } from '../src/lab/waiting.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { medianOf, plain } from './suite/statistics.ts';
import type { Trigger } from './takeover/figures.ts';
import { HoldfastPair, module } from './takeover/holdfast.ts';

const tcpPort = 1080;
/** The age of the youngest connection at the time of the fault. */
const ageMs = 1000;

/** Performs one takeover. Returns the time from the opening of the address until the last client was told. */
async function roundOf(
  pair: HoldfastPair,
  [former, next]: readonly [Host, Host],
  trigger: Trigger,
  count: number,
): Promise<number> {
  const { lab, cluster } = pair;
  const clients = await waitingClients(
    lab.host('clients'),
    [lab.vip(1), lab.vip(1, 6)],
    tcpPort,
    count,
  );
  await delay(ageMs);
  await pair.fail(former, trigger);
  const toldMs = await clients.told();
  if (toldMs === null) throw new Error(`${trigger} of ${former.name}: clients were left waiting`);
  await pair.restore(former, trigger);
  const events = await cluster.client(next).events({ module, limit: 200 });
  const opened = events.findLast(({ data }) => data['opened'] === true);
  if (opened === undefined) throw new Error(`${next.name} has not opened the virtual IP`);
  return toldMs - opened.wallMs;
}

export const bench: Bench = {
  name: 'waiting-clients',
  needsRoot: true,
  options: { connections: { type: 'string' }, rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const count = run.count('connections', 1000, 1, 8000);
    const rounds = run.count('rounds', run.isQuick ? 2 : 10, 1, 1000);
    const pair = await HoldfastPair.up('default');
    run.atEnd(() => pair.lab.down());
    const [one, two] = [pair.lab.host('s1'), pair.lab.host('s2')];
    const rows = [
      { trigger: 'swap', hosts: [one, two], found: [] as number[] },
      { trigger: 'power', hosts: [two, one], found: [] as number[] },
    ] as const;
    for (let number = 1; number <= rounds; number++) {
      for (const { trigger, hosts, found } of rows) {
        const ms = await roundOf(pair, hosts, trigger, count);
        found.push(ms);
        run.say(`${trigger}: ${ms} ms`, number, rounds);
      }
    }
    return {
      title: `when ${count} waiting clients learn that their connections are gone; ${rounds} rounds each`,
      tables: [
        {
          title: 'from the opening of the address until the last client has its error, ms',
          columns: ['p50', 'max'].map((name) => ({ name, digits: 0 })),
          rows: rows.map(({ trigger, found }) => ({
            name: trigger,
            cells: [medianOf(found), plain(Math.max(...found))],
          })),
        },
      ],
      targets: rows.map(({ trigger, found }) => ({
        id: `waiting-clients-${trigger}`,
        what: `${trigger}: last error after the address opened, max, ms`,
        // In a swap, clients learn it even before the address opens.
        figure: plain(Math.max(0, ...found)),
        digits: 0,
        relation: '<=',
        limit: 1000,
      })),
      facts: { order: 'no seed: swaps and power failures in turn; no warm-up: all rounds count' },
    };
  },
};
