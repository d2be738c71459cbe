/**
 * `filter [--rounds N]`: measures the nanoseconds per packet on a veth pair, from sending it at one
 * end to dropping it at the other: the device, the program and the drop. All variants take turns in
 * a single run, always with random clients.
 */
import { createServer } from 'node:net';
import { packConfig } from '../src/native/filter-abi.ts';
import { bucketFlag, type FilterAddon, loadFilterAddon } from '../src/native/filter.ts';
import { type Contestant, contestantsOf, filterOn } from './filter/contestants.ts';
import { configWith, vip } from './filter/frames.ts';
import { command, makeRig, type Rig } from './filter/rig.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import type { Figure, Table, Target } from './suite/form.ts';
import { histogramOf } from './suite/histogram.ts';
import { median, medianOf, percentile, plain, ratioOf } from './suite/statistics.ts';

const warmUp = 5000;
const perRound = 100_000;
const chunksPerRound = 5;

/** Returns the ns per packet of each chunk in one round. */
export function measure(rig: Rig, contestant: Contestant, packets = perRound): readonly number[] {
  const stop = contestant.start();
  try {
    rig.send(contestant.frame, warmUp);
    return Array.from({ length: chunksPerRound }, () =>
      rig.send(contestant.frame, packets / chunksPerRound),
    );
  } finally {
    stop();
  }
}

/**
 * Measures how long it takes to copy 4096 buckets into the idle buffer and switch to it, in us. The
 * wait before the copy is not included.
 */
function flipTimes(addon: FilterAddon, rig: Rig): readonly number[] {
  const filter = filterOn(addon, 'xdp-native');
  const packed = packConfig(configWith(rig.mac, bucketFlag.own));
  const times = Array.from({ length: 200 }, () => filter.commit(packed) / 1000);
  filter.detach();
  return times;
}

interface Row {
  readonly name: string;
  /** Times in ns per packet: the median of each round, and the value of every chunk. */
  readonly rounds: readonly number[];
  readonly chunks: readonly number[];
}

/** A cost is the difference of two times. If it is negative, their noise was larger than the cost. */
const costOf = (figure: Figure): Figure => ((figure.value ?? 0) < 0 ? { value: null } : figure);

function tableOf(rows: readonly Row[], base: readonly number[]): Table {
  return {
    title: 'ns per packet',
    columns: [
      { name: 'p50', digits: 0 },
      { name: 'p10', digits: 0 },
      { name: 'x bare', digits: 2, interval: true },
    ],
    rows: rows.map(({ name, rounds, chunks }) => ({
      name,
      cells: [
        costOf(medianOf(rounds)),
        costOf(plain(percentile(chunks, 0.1))),
        ratioOf(rounds, base),
      ],
    })),
  };
}

function targetsOf(rows: readonly Row[], flips: readonly number[]): readonly Target[] {
  const of = (name: string) => rows.find((row) => row.name === name)?.rounds ?? [];
  const foreign = of('foreign, XDP native');
  const times = (id: string, name: string, limit: number): Target => {
    const figure: Figure = ratioOf(of(name), foreign);
    return { id, what: `${name} / foreign`, figure, digits: 2, relation: '>=', limit };
  };
  return [
    {
      id: 'filter-bare',
      what: 'foreign / bare XDP_DROP',
      figure: ratioOf(foreign, of('XDP_DROP, bare')),
      digits: 2,
      relation: '<=',
      limit: 1.35,
    },
    {
      id: 'filter-tc',
      what: 'foreign at tc / bare drop at tc',
      figure: ratioOf(of('foreign, tc'), of('drop at tc, bare')),
      digits: 2,
      relation: '<=',
      limit: 1.35,
    },
    times('filter-xt-cluster', 'iptables xt_cluster', 5),
    times('filter-nft-netdev', 'nft jhash, netdev', 2.5),
    times('filter-nft-prerouting', 'nft jhash, prerouting', 2.5),
    {
      id: 'filter-flip',
      what: 'table flip, 4096 buckets, p99, us',
      figure: plain(percentile(flips, 0.99)),
      digits: 1,
      relation: '<',
      limit: 1000,
    },
  ];
}

/**
 * Listens on the virtual IP, so that the socket lookup for HOLD and QUIET finds a socket, as on a
 * real server.
 */
async function listen(run: Run): Promise<void> {
  command(`ip addr add ${vip}/32 dev lo`);
  const server = createServer().listen(80, vip);
  await new Promise((resolve) => server.once('listening', resolve));
  run.atEnd(async () => server.close());
}

export const bench: Bench = {
  name: 'filter',
  needsRoot: true,
  options: { rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 5 : 15, 1, 1000);
    const addon = loadFilterAddon();
    addon.sandbox();
    const rig = makeRig(addon);
    await listen(run);
    const rows = contestantsOf(addon, rig).map((contestant) => ({
      ...contestant,
      rounds: [] as number[],
      chunks: [] as number[],
    }));
    for (let round = 0; round < rounds; round++) {
      run.say(`round ${round + 1} of ${rounds}`, round, rounds);
      for (const row of rows) {
        const chunks = measure(rig, row);
        row.chunks.push(...chunks);
        row.rounds.push(median(chunks));
      }
    }
    const flips = flipTimes(addon, rig);
    return {
      title: `ns per packet on a veth pair, one CPU, random clients; ${rounds} rounds`,
      tables: [tableOf(rows, rows[0]?.rounds ?? [])],
      targets: targetsOf(rows, flips),
      plots: [
        {
          kind: 'distribution',
          title: 'Cost of a packet',
          unit: 'ns',
          lines: rows.slice(0, 10).map(({ name, chunks }) => ({
            name,
            histogram: histogramOf(chunks),
          })),
        },
      ],
      facts: { order: `${rounds} rounds, all paths in turn; each warmed up by ${warmUp} packets` },
    };
  },
};
