/**
 * `farm-requests [--rounds N] [--sides A,B]`: measures what a request to nginx costs alone, in a
 * farm, and behind a balancer.
 */
import { connectionsPerClient, type Kind, kinds, type Sample, samplerOf } from './requests/load.ts';
import { type SideName, sideNames, startSide } from './requests/sides.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { versionOf } from './suite/facts.ts';
import type { Figure, Table, Target } from './suite/form.ts';
import { median, medianOf } from './suite/statistics.ts';

/** wrk notices its stop every 100 ms, so a sample lasts 300 ms. */
const sampleMs = 250;

const labels: Readonly<Record<SideName, string>> = {
  alone: 'nginx alone',
  invisible: 'Holdfast, invisible',
  directed: 'Holdfast, directed',
  dnat: 'nftables DNAT',
  'haproxy-tcp': 'HAProxy, mode tcp',
  'haproxy-http': 'HAProxy, mode http',
};

/** The samples of each side for one kind of connection, in the order of the rounds. */
type Samples = ReadonlyMap<SideName, readonly Sample[]>;

const valuesOf = (samples: Samples, side: SideName, key: keyof Sample) =>
  (samples.get(side) ?? []).map((sample) => sample[key]);

/** Divides within each round, because a machine's speed drifts by more than the sides differ. */
function ratio(samples: Samples, side: SideName, base: SideName, key: keyof Sample): Figure {
  const bases = valuesOf(samples, base, key);
  return medianOf(
    valuesOf(samples, side, key).map((value, at) => value / (bases[at] ?? Number.NaN)),
  );
}

function tableOf(kind: Kind, samples: Samples): Table {
  return {
    title: `${kind} connections`,
    columns: [
      { name: 'CPU us', digits: 1 },
      { name: 'x alone', digits: 2, interval: true },
      { name: 'in wrk', digits: 1 },
      { name: 'in daemons', digits: 1 },
      { name: 'p99 ms', digits: 1 },
      { name: 'p99 x alone', digits: 2, interval: true },
      { name: 'smaller share', digits: 2 },
    ],
    rows: [...samples.keys()].map((side) => {
      const of = (key: keyof Sample) => medianOf(valuesOf(samples, side, key));
      const compared = (key: keyof Sample) => [of(key), ratio(samples, side, 'alone', key)];
      return {
        name: labels[side],
        cells: [...compared('us'), of('wrkUs'), of('daemonsUs'), ...compared('p99Ms'), of('share')],
      };
    }),
  };
}

const measures = [
  { id: 'cpu', key: 'us', name: 'CPU' },
  { id: 'p99', key: 'p99Ms', name: 'p99' },
] as const;

/** Where a rival has several settings, the farm is compared with the best. */
const rivals = [
  { id: 'alone', sides: ['alone'], relation: '<=', limit: 1.1 },
  { id: 'haproxy', sides: ['haproxy-tcp', 'haproxy-http'], relation: '<=', limit: 0.5 },
  { id: 'dnat', sides: ['dnat'], relation: '<', limit: 1 },
] as const;

function targetsOf(kind: Kind, samples: Samples): readonly Target[] {
  const measured = (sides: readonly SideName[]) => sides.filter((side) => samples.has(side));
  return measures.flatMap((measure) =>
    rivals.flatMap(({ id, sides, relation, limit }) => {
      const cost = (side: SideName) => median(valuesOf(samples, side, measure.key));
      const [best] = measured(sides).toSorted((one, other) => cost(one) - cost(other));
      if (best === undefined) return [];
      return measured(['invisible', 'directed']).map((mode) => ({
        id: `requests-${measure.id}-${id}-${kind}-${mode}`,
        what: `${measure.name}, ${kind}: ${mode} / ${labels[best]}`,
        figure: ratio(samples, mode, best, measure.key),
        digits: 2,
        relation,
        limit,
      }));
    }),
  );
}

export const bench: Bench = {
  name: 'farm-requests',
  needsRoot: true,
  options: { rounds: { type: 'string' }, sides: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 3 : 44, 1, 1000);
    const sides = [];
    for (const name of run.some('sides', sideNames)) {
      run.say(`starting ${labels[name]}`);
      sides.push({ name, sample: samplerOf(await startSide(run, name)) });
    }
    const results = kinds.map((kind) => ({ kind, samples: new Map<SideName, Sample[]>() }));
    for (const { kind, samples } of results) {
      for (const { name, sample } of sides) {
        await sample(kind, sampleMs); // This only warms the side up.
        samples.set(name, []);
      }
      for (let round = 0; round < rounds; round++) {
        run.say(`${kind} connections`, round, rounds);
        for (const { name, sample } of round % 2 === 0 ? sides : sides.toReversed()) {
          samples.get(name)?.push(await sample(kind, sampleMs));
        }
      }
    }
    return {
      title: `a request to nginx on two servers, with ${2 * connectionsPerClient} connections of wrk; ${rounds} rounds`,
      tables: results.map(({ kind, samples }) => tableOf(kind, samples)),
      targets: results.flatMap(({ kind, samples }) => targetsOf(kind, samples)),
      facts: {
        peers: [
          versionOf('nginx', 'nginx', ['-v']),
          versionOf('HAProxy', 'haproxy', ['-v']),
          versionOf('nftables', 'nft', ['-v']),
        ].join('; '),
        farm: 'the module nginx_farm, with on_addr, at tc',
        order: 'no seed: all sides in turn, forwards and backwards, after a round of warm-up',
      },
    };
  },
};
