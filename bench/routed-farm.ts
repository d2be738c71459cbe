/**
 * `routed-farm [--rounds N] [--parts LIST]`: measures a farm behind a router with ECMP: the
 * connections that break beside plain ECMP, how long clients wait, and the cost of forwarding.
 */
import { setTimeout as delay } from 'node:timers/promises';
import {
  allBut,
  everyone,
  type Harm,
  PlainEcmp,
  RoutedFarm,
  type RoutedSite,
  servicePort,
} from '../test/support/lab/routed-farm.ts';
import { everybody, onAll } from '../test/support/lab/support.ts';
import { forwardingCost } from './filter/forwarding.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Table, Target } from './suite/form.ts';
import { median, plain } from './suite/statistics.ts';

interface Part {
  readonly table: Table;
  readonly targets: readonly Target[];
}

const faults = [
  { id: 'power', name: 'power pull', signal: null, limit: 1000 },
  { id: 'killed', name: 'killed holdfastd', signal: 'SIGKILL', limit: 1000 },
  { id: 'frozen', name: 'frozen holdfastd', signal: 'SIGSTOP', limit: 3000 },
] as const;

const atMost = (id: string, what: string, value: number, limit: number): Target => ({
  id: `routed-${id}`,
  what,
  figure: plain(value),
  digits: 0,
  relation: '<=',
  limit,
});
const columnsOf = (...names: readonly string[]) => names.map((name) => ({ name, digits: 0 }));

async function harmsAt(site: RoutedSite, run: Run): Promise<ReadonlyMap<string, Harm>> {
  const end = run.atEnd(() => site.lab.down());
  await onAll(allBut('s4'), (name) => site.join(name));
  await site.settled(allBut('s4'));
  const harms = new Map<string, Harm>();
  for (const [name, event] of Object.entries(site.events)) {
    run.say(name);
    harms.set(name, await site.harmOf(event));
  }
  await end();
  return harms;
}

async function connections(run: Run): Promise<Part> {
  const ecmp = await harmsAt(await PlainEcmp.up(), run);
  const farm = await harmsAt(await RoutedFarm.up(), run);
  const needless = [...farm.values()].reduce((sum, one) => sum + one.broken - one.orphans, 0);
  const cellsOf = (harm?: Harm) => [plain(harm?.broken), plain(harm && harm.broken - harm.orphans)];
  return {
    table: {
      title: 'broken connections of 1,000, in all and on running servers',
      columns: columnsOf('plain ECMP', 'ECMP, running', 'Holdfast', 'Holdfast, running'),
      rows: [...farm].map(([name, harm]) => ({
        name,
        cells: [ecmp.get(name), harm].flatMap(cellsOf),
      })),
    },
    targets: [atMost('broken', 'broken connections of running servers', needless, 0)],
  };
}

/** Returns the longest wait of any client in ms, and brings the server back. */
async function waitAfter(farm: RoutedFarm, name: string, signal: NodeJS.Signals | null) {
  const { lab, cluster, routing } = farm;
  const host = lab.host(name);
  const probe = {
    kind: 'udp',
    port: servicePort,
    count: 50,
    intervalMs: 20,
    timeoutMs: 20,
  } as const;
  const loads = await onAll(farm.vips, (server) => lab.load({ ...probe, server }));
  await onAll(loads, everybody);
  // The fault must not keep step with the renewal of the routes.
  await delay(500 + Math.random() * 1000);
  await onAll(loads, (load) => load.mark('fault'));
  if (signal === null) await host.power();
  else cluster.daemons.get(name)?.kill(signal);
  await farm.settled(allBut(name));
  await onAll(loads, everybody);
  const seen = await onAll(loads, (load) => load.stop());
  if (host.isOn) await host.power();
  await host.boot();
  await Promise.all([routing.startDaemon(host), cluster.startAgent(host)]);
  await routing.established();
  await farm.settled(everyone);
  return Math.max(...seen.map(({ longestGapUs }) => longestGapUs / 1000));
}

async function waits(run: Run): Promise<Part> {
  const rounds = run.count('rounds', run.isQuick ? 1 : 4, 1, 100);
  const farm = await RoutedFarm.up();
  const end = run.atEnd(() => farm.lab.down());
  await onAll(everyone, (name) => farm.join(name));
  await farm.settled(everyone);
  const rows = faults.map((fault) => ({ ...fault, ms: [] as number[] }));
  for (let round = 0; round < rounds; round++) {
    for (const { name, signal, ms } of rows) {
      run.say(name, round, rounds);
      ms.push(await waitAfter(farm, everyone[round % everyone.length] ?? '', signal));
    }
  }
  await end();
  return {
    table: {
      title: `longest wait of any client in ${rounds} rounds, ms`,
      columns: columnsOf('p50', 'max'),
      rows: rows.map(({ name, ms }) => ({ name, cells: [median(ms), Math.max(...ms)].map(plain) })),
    },
    targets: rows.map(({ id, name, ms, limit }) =>
      atMost(`wait-${id}`, `${name}: longest wait, ms`, Math.max(...ms), limit),
    ),
  };
}

const cost = async (run: Run): Promise<Part> => ({ table: await forwardingCost(run), targets: [] });

export const bench: Bench = {
  name: 'routed-farm',
  needsRoot: true,
  options: { rounds: { type: 'string' }, parts: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const parts: Part[] = [];
    // The cost comes last, because it moves this process into a sandbox.
    for (const name of run.some('parts', ['connections', 'waits', 'cost'] as const))
      parts.push(await { connections, waits, cost }[name](run));
    return {
      title: 'a farm of four servers in two subnets, behind a router with BIRD, BFD and ECMP',
      tables: parts.map(({ table }) => table),
      targets: parts.flatMap(({ targets }) => targets),
      facts: { order: 'no seed: servers in turn, at random moments; no warm-up: all rounds count' },
    };
  },
};
