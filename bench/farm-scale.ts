/**
 * `farm-scale [--nodes N] [--pulls N]`: counts the messages with which farms of different sizes
 * start, and measures how a large farm in the lab gets over the loss of its leader, first as the
 * machine is and then with every processor busy. docs/reference/benchmarks.md explains the figures.
 */
import { availableParallelism } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../src/lab/host.ts';
import { hostsMax } from '../src/lab/plan.ts';
import { runJointStart } from '../src/sim/run.ts';
import { gapsOf, isOver, servedBy } from './failover/figures.ts';
import { HoldfastRig } from './failover/holdfast.ts';
import { port } from './failover/rig.ts';
import { eventsSince } from './failover/stages.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Table, Target } from './suite/form.ts';
import { medianOf, plain } from './suite/statistics.ts';

/** The simulated servers start within one heartbeat. */
const spreadMs = 50;
/** There are enough clients for each server to have some, and they cost little processor time. */
const probe = { kind: 'udp', count: 100, intervalMs: 50, timeoutMs: 20 } as const;
/** The servers are left alone for this long, because questions to them would slow them down. */
const aloneMs = 2000;

interface Start {
  readonly nodes: number;
  readonly messages: number;
  readonly perPair: number;
  readonly views: number;
  readonly wholeMs: number;
}

interface Loss {
  /** The longest wait of any client. */
  readonly gapMs: number;
  /** The time until the last server had the view that lasted. */
  readonly viewMs: number;
  readonly views: number;
}

function startOf(nodes: number): Start {
  const start = runJointStart(nodes, 1, spreadMs);
  return { nodes, ...start, perPair: start.messages / ((nodes * (nodes - 1)) / 2) };
}

/** Pulls the power of the leader, which is the first of `hosts`. */
async function lossOf(rig: HoldfastRig, hosts: readonly Host[]): Promise<Loss> {
  const [leader, ...left] = hosts;
  if (leader === undefined) throw new Error('the farm has no servers left');
  const load = await rig.lab.load({ ...probe, server: rig.vip, port });
  try {
    await load.until(({ answers }) => answers >= 10 * probe.count, 30_000);
    const hit = servedBy(await load.clients(), leader.name);
    const pulledMs = (await load.mark('pull')).atUs / 1000;
    await leader.power();
    await delay(aloneMs);
    await rig.cluster.settled('probe', left);
    await load.until(({ oldestWaitUs }) => oldestWaitUs < 1000 * probe.intervalMs, 30_000);
    const records = await load.clients();
    if (!isOver(records, hit, leader.name)) throw new Error('a client has found no other server');
    const { gapMs, othersMs } = gapsOf(records, hit);
    const journals = await Promise.all(
      left.map((host) => eventsSince(rig.cluster, host, pulledMs)),
    );
    const views = journals.flat().filter(({ kind, data }) => kind === 'view' && 'members' in data);
    return {
      gapMs: Math.max(gapMs, othersMs),
      viewMs: Math.max(...views.map(({ bootMs }) => bootMs)) - pulledMs,
      views: new Set(views.map(({ data }) => [data['epoch'], data['leader']].join())).size,
    };
  } finally {
    await load.stop();
  }
}

/** Returns the losses without and with busy processors. Each one is of a farm with all its servers. */
async function lossesOf(run: Run, nodes: number, pulls: number): Promise<readonly Loss[][]> {
  run.say(`building a lab with ${nodes} servers`);
  const rig = await HoldfastRig.large(nodes);
  run.atEnd(() => rig.lab.down());
  const { hosts } = rig.cluster;
  const losses: Loss[][] = [[], []];
  for (let pull = 0; pull < 2 * pulls; pull++) {
    run.say('pulling the power of the leader', pull, 2 * pulls);
    for (const host of hosts) if (!host.isOn) await rig.restore(host);
    const isBusy = pull % 2 === 1;
    const hogs = isBusy ? await rig.lab.slow(`s${nodes}`, 2 * availableParallelism()) : [];
    losses[pull % 2]?.push(await lossOf(rig, hosts));
    for (const fault of hogs) await rig.lab.heal(fault);
  }
  return losses;
}

function startTable(starts: readonly Start[]): Table {
  return {
    title: 'a joint start in the simulator, the first second',
    columns: [
      { name: 'messages', digits: 0 },
      { name: 'for each pair', digits: 1 },
      { name: 'views', digits: 0 },
      { name: 'whole after ms', digits: 0 },
    ],
    rows: starts.map(({ nodes, messages, perPair, views, wholeMs }) => ({
      name: `${nodes} nodes`,
      cells: [messages, perPair, views, wholeMs].map((value) => plain(value)),
    })),
  };
}

const worst = (losses: readonly Loss[], key: keyof Loss) =>
  plain(Math.max(...losses.map((loss) => loss[key])));

function lossTable(nodes: number, losses: readonly Loss[][]): Table {
  const names = ['clients wait p50', 'clients wait max', 'one view p50', 'one view max'];
  return {
    title: `the leader of ${nodes} servers loses its power, ms`,
    columns: [...names, 'most views'].map((name) => ({ name, digits: 0 })),
    rows: losses.map((row, at) => ({
      name: at === 0 ? 'idle' : 'every processor busy',
      cells: [
        medianOf(row.map(({ gapMs }) => gapMs)),
        worst(row, 'gapMs'),
        medianOf(row.map(({ viewMs }) => viewMs)),
        worst(row, 'viewMs'),
        worst(row, 'views'),
      ],
    })),
  };
}

function targetsOf(starts: readonly Start[], nodes: number, busy: readonly Loss[]): Target[] {
  // In a smaller farm, the few messages with the leader outweigh those between the pairs.
  const messages = starts
    .filter((start) => start.nodes >= 8)
    .map(
      (start): Target => ({
        id: `farm-messages-${start.nodes}`,
        what: `joint start of ${start.nodes} nodes, messages for each pair`,
        figure: plain(start.perPair),
        digits: 1,
        relation: '<=',
        limit: 4,
      }),
    );
  const within = (id: string, what: string, key: keyof Loss, limit: number): Target => ({
    id,
    what: `${nodes} busy servers, ${what}, max, ms`,
    figure: worst(busy, key),
    digits: 0,
    relation: '<',
    limit,
  });
  return [
    ...messages,
    within('farm-scale-served', 'clients wait', 'gapMs', 1000),
    within('farm-scale-view', 'one view', 'viewMs', 5000),
  ];
}

export const bench: Bench = {
  name: 'farm-scale',
  needsRoot: true,
  options: { nodes: { type: 'string' }, pulls: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const nodes = run.count('nodes', 16, 3, hostsMax);
    const pulls = run.count('pulls', run.isQuick ? 1 : 3, 1, 100);
    run.say('counting messages in the simulator');
    const starts = (run.isQuick ? [3, 16] : [3, 16, 64]).map(startOf);
    const losses = await lossesOf(run, nodes, pulls);
    return {
      title: `how a farm behaves with many servers; ${pulls} pulls each`,
      tables: [startTable(starts), lossTable(nodes, losses)],
      targets: targetsOf(starts, nodes, losses[1] ?? []),
      facts: { order: 'seed 1; idle and busy pulls in turn; no warm-up' },
    };
  },
};
