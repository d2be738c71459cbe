/** Compares the forecasts of `holdfast detection` with what happened. */
import {
  countsOf,
  type Expected,
  falseSuspicions,
  scaled,
  type Silences,
} from '../../src/core/peers/false-suspicions.ts';
import type { Run } from '../suite/bench.ts';
import type { Table, Target } from '../suite/form.ts';
import { plain } from '../suite/statistics.ts';
import { type DetectionRig, randomly, silencesOf } from './rig.ts';

/** A short heartbeat interval, so that many heartbeats fit into a short measurement. */
export const fastMs = 20;

interface Setting {
  readonly name: string;
  /** The percentage of heartbeats that is lost on each of the two networks. */
  readonly lossPercent: number;
  /** The number of busy processes on each server. */
  readonly busy: number;
  readonly by: Parameters<typeof silencesOf>[1];
  readonly lostCount: number;
}

/**
 * With these losses, suspicions occur within seconds, and the losses cause them, whatever else the
 * machine does.
 */
const settings: readonly Setting[] = [
  { name: '40 % lost, one network', lossPercent: 40, busy: 0, by: 'one network', lostCount: 3 },
  { name: '60 % lost on both', lossPercent: 60, busy: 0, by: 'all networks', lostCount: 3 },
  {
    name: '50 % lost on both, 4 busy processes',
    lossPercent: 50,
    busy: 4,
    by: 'all networks',
    lostCount: 2,
  },
];

export interface Forecast {
  /** The number of suspicions expected during the count. */
  readonly expected: Expected;
  /** The range in which the counted number should be, with 95 % confidence. */
  readonly range: { readonly low: number; readonly high: number };
  readonly counted: number;
}

/**
 * Calculates a forecast from a sample, for the duration of another sample in which the timeout was
 * in force.
 */
export function forecastOf(
  sample: Silences,
  after: Silences,
  heartbeatMs: number,
  lostCount: number,
): Forecast {
  const factor = after.watchedMs / sample.watchedMs;
  const expected = scaled(falseSuspicions(sample, heartbeatMs, lostCount), factor);
  return { expected, range: countsOf(expected), counted: after.suspected };
}

/**
 * Takes a sample with a timeout that suspects nobody, predicts the effect of the setting's timeout
 * for the same duration, then applies that timeout and counts.
 */
async function tried(rig: DetectionRig, setting: Setting, seconds: number): Promise<Forecast> {
  const { lossPercent, busy, by, lostCount } = setting;
  await rig.retime(fastMs);
  await rig.lose([randomly(lossPercent), randomly(lossPercent)]);
  if (busy > 0) await Promise.all(rig.lab.hosts.map(({ name }) => rig.lab.slow(name, busy)));
  try {
    const sample = silencesOf(await rig.watch(seconds), by);
    await rig.retime(fastMs, lostCount);
    const after = silencesOf(await rig.watch(seconds), by);
    return forecastOf(sample, after, fastMs, lostCount);
  } finally {
    await rig.lab.heal();
  }
}

export async function forecasts(
  rig: DetectionRig,
  run: Run,
  seconds: number,
): Promise<{ readonly tables: readonly Table[]; readonly targets: readonly Target[] }> {
  const rows = [];
  for (const setting of settings) {
    run.say(`${setting.name}: 2 x ${seconds} s`, rows.length, settings.length);
    rows.push({ setting, ...(await tried(rig, setting, seconds)) });
  }
  const held = rows.filter(({ counted, range }) => counted >= range.low && counted <= range.high);
  const table: Table = {
    title: `suspicions of living servers in ${seconds} s, heartbeats of ${fastMs} ms: foretold by a sample as long, and counted`,
    columns: [
      { name: 'slost_count', digits: 0 },
      { name: 'foretold', digits: 1, interval: true },
      { name: 'so at least', digits: 0 },
      { name: 'at most', digits: 0 },
      { name: 'counted', digits: 0 },
    ],
    rows: rows.map(({ setting, expected, range, counted }) => ({
      name: setting.name,
      cells: [
        plain(setting.lostCount),
        expected,
        plain(range.low),
        plain(range.high),
        plain(counted),
      ],
    })),
  };
  const target: Target = {
    id: 'detection-forecast',
    what: 'settings of loss and load in which as many suspicions were counted as foretold',
    figure: plain(held.length),
    digits: 0,
    relation: '=',
    limit: rows.length,
  };
  return { tables: [table], targets: [target] };
}
