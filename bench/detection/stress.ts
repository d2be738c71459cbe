/** Tests the default timeout while both servers are heavily overloaded. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { silencesBeyond } from '../../src/core/peers/false-suspicions.ts';
import type { Findings, Run } from '../suite/bench.ts';
import { plain } from '../suite/statistics.ts';
import { shipped } from './timeouts.ts';
import { type DetectionRig, silencesOf } from './rig.ts';

const stressors = '--cpu 8 --io 4 --vm 2 --vm-bytes 64M';
const { heartbeatMs, lostCount } = shipped;
const counts = [2, 3, lostCount] as const;

/** Runs stress-ng on the whole machine for `seconds`. */
async function stress(run: Run, seconds: number): Promise<void> {
  const args = [...stressors.split(' '), '--timeout', `${seconds}s`, '--quiet'];
  const child = spawn('stress-ng', args, { stdio: 'ignore' });
  const ended = once(child, 'close') as Promise<[number | null]>;
  const end = run.atEnd(async () => {
    child.kill('SIGTERM');
    await ended;
  });
  const [code] = await ended;
  await end();
  if (code !== 0) throw new Error(`stress-ng ended with ${code}`);
}

export async function stressed(
  rig: DetectionRig,
  run: Run,
  seconds: number,
): Promise<Required<Pick<Findings, 'tables' | 'targets'>>> {
  await rig.retime(heartbeatMs, lostCount);
  run.say(`under stress: ${seconds} s`);
  const [nodes] = await Promise.all([rig.watch(seconds), stress(run, seconds)]);
  const all = silencesOf(nodes, 'all networks');
  const latest = all.late.at(-1)?.[0] ?? 0;
  const timerUs = Math.max(...nodes.map(({ latenessUs }) => latenessUs.at(-1)?.[0] ?? 0));
  return {
    tables: [
      {
        title: `stress-ng ${stressors} for ${seconds} s, no loss: silences by which a living server would have been suspect`,
        columns: [
          ...counts.map((count) => ({ name: `slost_count ${count}`, digits: 0 })),
          { name: 'longest silence, ms', digits: 0 },
          { name: 'timer late, most, ms', digits: 1 },
        ],
        rows: [
          {
            name: `heartbeats of ${heartbeatMs} ms`,
            cells: [
              ...counts.map((count) => silencesBeyond(all, count)),
              heartbeatMs * (1 + latest / 8),
              timerUs / 1000,
            ].map(plain),
          },
        ],
      },
    ],
    targets: [
      {
        id: 'detection-false',
        what: `under stress, ${seconds} s: silences of ${heartbeatMs * lostCount} ms, the shortest timeout of farms and mirrors as shipped`,
        figure: plain(silencesBeyond(all, lostCount)),
        digits: 0,
        relation: '=',
        limit: 0,
      },
    ],
  };
}
