/**
 * `resync [--rounds N] [--mib N] [--parts A,B]`: measures what it costs to run without the other
 * server, and to resynchronise it. A directory tree exists on two hosts. One of them stops, a part
 * of the tree changes, and the host comes back. docs/reference/benchmarks.md explains what each
 * figure includes.
 */
import { mountBacking } from '../src/lab/backing.ts';
import { Lab } from '../src/lab/lab.ts';
import { type Cost, CostRig } from './resync/cost.ts';
import {
  type Pass,
  perS,
  rateWithin,
  rowOf,
  targetsOf,
  throughputOf,
  type Waits,
  waitsWithin,
  writtenShareOf,
} from './resync/figures.ts';
import { linkBytesPerS } from './resync/link.ts';
import { Rig } from './resync/rig.ts';
import { notingCosts, underLoad, wayBack } from './resync/tables.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { median, plain } from './suite/statistics.ts';

function partsOf(run: Run): readonly number[] {
  const standard = run.isQuick ? [1, 100] : [0.1, 1, 10, 100];
  const parts = run.text('parts')?.split(',').map(Number) ?? standard;
  if (parts.some((part) => !(part > 0 && part <= 100))) {
    throw new Error('--parts are percentages, as 0.1,100');
  }
  return parts.map((part) => part / 100);
}

/** The measurements for one fraction of changed data, over all rounds. */
class Seen implements Waits {
  readonly quiet: Pass[] = [];
  readonly loaded: Pass[] = [];
  readonly alone: number[] = [];
  readonly during: number[] = [];
  readonly after: number[] = [];
  readonly kept: number[] = [];
  /**
   * Writes per second around the last resync under load, by seconds since the start of the peer.
   */
  throughput: [number, number][] = [];
}

/**
 * Changes a fraction of the tree while the other server is away, and measures its return: first
 * without other writes, then under load.
 */
async function measurePart(
  rig: Rig,
  part: number,
  seed: number,
  aroundMs: number,
  seen: Seen,
): Promise<void> {
  await rig.part();
  const { changedBytes } = await rig.change(part, seed);
  seen.quiet.push(await rig.back(changedBytes));
  await rig.compare();
  await rig.part();
  const again = await rig.change(part, seed + 1);
  const { result, operations } = await rig.underLoad(aroundMs, () => rig.back(again.changedBytes));
  await rig.compare();
  seen.loaded.push(result);
  const { peerMs, fromMs, toMs } = result;
  seen.throughput = throughputOf(operations, peerMs);
  // The first third of the time in sync is left out, because the disk is still busy then.
  const inSync = rateWithin(operations, toMs + aroundMs / 3, toMs + aroundMs);
  seen.kept.push(rateWithin(operations, fromMs, toMs) / inSync);
  // Adds the values one by one, because there may be more of them than a function call can take as
  // arguments.
  for (const us of waitsWithin(operations, 0, peerMs)) seen.alone.push(us);
  for (const us of waitsWithin(operations, fromMs, toMs)) seen.during.push(us);
  for (const us of waitsWithin(operations, toMs, Number.POSITIVE_INFINITY)) seen.after.push(us);
}

/**
 * The number of rounds, the amount of data, and how long the application runs before and after a
 * resync.
 */
interface Sizes {
  readonly rounds: number;
  readonly mib: number;
  readonly parts: readonly number[];
  readonly aroundMs: number;
}

interface Results {
  readonly parts: ReadonlyMap<number, Seen>;
  readonly costs: readonly Cost[];
  /** The throughput of one TLS stream, in bytes per second. */
  readonly links: readonly number[];
  /** The same of the secondary's disk. */
  readonly disks: readonly number[];
  readonly firstCopies: readonly Pass[];
}

async function measure(run: Run, sizes: Sizes): Promise<Results> {
  const { rounds, mib, aroundMs } = sizes;
  run.say('building the lab');
  const lab = await Lab.up({ hosts: 2, clients: 0, offloads: true });
  run.atEnd(() => lab.down());
  await lab.separateProcessors();
  const backing = await mountBacking(lab, 'ext4');
  run.say(`filling a tree of ${mib} MiB`);
  const rig = await Rig.make(lab, backing, mib);
  run.atEnd(() => rig.stop());
  const cost = await CostRig.make(lab, backing, rig);
  run.atEnd(() => cost.stop());
  const parts = new Map(sizes.parts.map((part) => [part, new Seen()]));
  const costs: Cost[] = [];
  const links: number[] = [];
  const disks: number[] = [];
  const firstCopies: Pass[] = [];
  const total = rounds * (parts.size + 1);
  let done = 0;
  for (let round = 0; round < rounds; round++) {
    run.say('the link alone, and noting what changes', done++, total);
    links.push(await linkBytesPerS(lab.host('s1'), lab.host('s2'), 2));
    disks.push(await rig.diskBytesPerS());
    costs.push(...(await cost.round()));
    for (const [part, seen] of parts) {
      run.say(`${part * 100} % changed`, done++, total);
      await measurePart(rig, part, 2 * round, aroundMs, seen);
    }
    firstCopies.push(await rig.firstCopy());
    await rig.compare();
  }
  await run.end();
  return { parts, costs, links, disks, firstCopies };
}

export const bench: Bench = {
  name: 'resync',
  needsRoot: true,
  options: { rounds: { type: 'string' }, mib: { type: 'string' }, parts: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const sizes = {
      rounds: run.count('rounds', run.isQuick ? 1 : 3, 1, 100),
      mib: run.count('mib', run.isQuick ? 128 : 1024, 16, 2048),
      parts: partsOf(run),
      aroundMs: run.isQuick ? 1500 : 4000,
    };
    const { parts, costs, links, disks, firstCopies } = await measure(run, sizes);
    const [link, disk] = [median(links), median(disks)];
    const limit = Math.min(link, disk);
    const rows = [...parts].map(([part, seen]) =>
      rowOf(part, seen.quiet, seen.loaded, seen, limit),
    );
    return {
      title: `${sizes.mib} MiB on ext4 in files of 1 MiB; ${sizes.rounds} rounds`,
      tables: [wayBack(rows), underLoad(rows), notingCosts(costs)],
      targets: [
        ...targetsOf(rows),
        {
          id: 'resync-first',
          what: 'first copy: speed / the slower of link and disk',
          figure: plain(median(firstCopies.map(perS)) / limit),
          digits: 2,
          relation: '>=',
          limit: 0.7,
        },
        {
          id: 'resync-written-first',
          what: 'first copy: bytes that the secondary writes / bytes copied',
          figure: plain(median(firstCopies.map(writtenShareOf))),
          digits: 3,
          relation: '<=',
          limit: 1.1,
        },
      ],
      plots: [
        {
          kind: 'lines',
          title: 'Synced 4 KiB writes while the other server comes back',
          x: { label: "s from the other server's start" },
          y: { label: 'writes per second' },
          lines: [...parts].map(([part, { throughput }]) => ({
            name: `${part * 100} % changed`,
            points: throughput,
          })),
        },
      ],
      facts: {
        link: `${(link / 1e6).toFixed(0)} MB/s, one TLS stream`,
        disk: `${(disk / 1e6).toFixed(0)} MB/s, one synced write`,
        order: 'the seed of what changes is the round; medians over rounds, waits together',
      },
    };
  },
};
