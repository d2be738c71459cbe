/**
 * `verify-takeover [--files N] [--rounds N]`: measures whether clients wait longer for a takeover if
 * `holdfast verify` is comparing a large tree at that moment. Rounds with and without it take turns.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../src/lab/host.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { plain } from './suite/statistics.ts';
import { type Round, summaryOf } from './takeover/figures.ts';
import { dir, HoldfastPair, module } from './takeover/holdfast.ts';
import { type Contestant, roundOf } from './takeover/rig.ts';

const filesPerFolder = 1000;
/** After a power failure, the former primary looks at all of its files before it follows. */
const returnMs = 600_000;
/** How long a comparison runs before the fault. */
const comparingMs = 300;

/** Creates empty files through the mount of the primary. */
async function fill(run: Run, primary: Host, files: number): Promise<void> {
  const folders = Math.ceil(files / filesPerFolder);
  const script = 'mkdir "$1" && cd "$1" && seq "$2" | xargs touch && sync .';
  for (let folder = 0; folder < folders; folder++) {
    const count = Math.min(filesPerFolder, files - folder * filesPerFolder);
    await primary.exec(['sh', '-c', script, 'sh', `${dir}/${folder}`, String(count)]);
    if (folder % 20 === 0) run.say('creating files', folder + 1, folders);
  }
}

/** Returns the same pair, except that each fault comes in the middle of a comparison. */
function comparing(pair: HoldfastPair): Contestant {
  const fail: Contestant['fail'] = async (host, trigger) => {
    // The request is rejected when the power is cut, or now if the comparison cannot begin.
    const compared = pair.cluster.client(host).verify(module);
    if ((await Promise.race([compared, delay(comparingMs, null)])) !== null) {
      throw new Error('the comparison ended before the fault: use more --files');
    }
    await pair.fail(host, trigger);
  };
  return {
    lab: pair.lab,
    vip: pair.vip,
    port: pair.port,
    settled: () => pair.settled(),
    fail,
    stages: () => Promise.resolve(null),
    restore: (host, trigger) => pair.restore(host, trigger),
  };
}

export const bench: Bench = {
  name: 'verify-takeover',
  needsRoot: true,
  options: { files: { type: 'string' }, rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const files = run.count('files', run.isQuick ? 40_000 : 200_000, 1000, 10_000_000);
    const rounds = run.count('rounds', run.isQuick ? 1 : 3, 1, 100);
    const pair = await HoldfastPair.up('default', returnMs);
    run.atEnd(() => pair.lab.down());
    await fill(run, pair.lab.host('s1'), files);
    const without = { name: 'without verify', contestant: pair, found: [] as Round[] };
    const during = { name: 'during verify', contestant: comparing(pair), found: [] as Round[] };
    let failed: Host | null = null;
    for (let number = 1; number <= rounds; number++) {
      for (const { name, contestant, found } of [without, during]) {
        if (failed !== null) await pair.restore(failed, 'power');
        const round = await roundOf(contestant, 'power');
        found.push(round);
        run.say(`${name}: ${round.gapMs.toFixed(1)} ms`, number, rounds);
        failed = pair.lab.host(round.victim);
      }
    }
    const rows = [without, during].map(({ name, found }) => {
      const { p50Ms, maxMs } = summaryOf(found);
      return { name, cells: [plain(p50Ms), plain(maxMs)] };
    });
    const columns = ['p50', 'max'].map((name) => ({ name, digits: 0 }));
    return {
      title: `how long clients wait if the primary fails during verify; ${rounds} rounds each`,
      tables: [{ title: `the primary of ${files} files loses its power, ms`, columns, rows }],
      targets: [
        {
          id: 'verify-takeover',
          what: 'p50 during verify / p50 without it',
          figure: plain(summaryOf(during.found).p50Ms / summaryOf(without.found).p50Ms),
          digits: 2,
          relation: '<=',
          limit: 1.1,
        },
      ],
      facts: { order: 'no seed: with and without verify in turn; no warm-up: all rounds count' },
    };
  },
};
