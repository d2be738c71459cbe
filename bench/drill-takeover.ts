/**
 * `drill-takeover [--rounds N]`: measures how much longer a takeover of PostgreSQL takes in the middle of a rehearsal,
 * whose view has to keep what pgbench overwrites. Rounds with and without one take turns.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { DrillReport } from '../src/contract/protection.ts';
import type { LabCluster } from '../src/lab/cluster.ts';
import type { Host } from '../src/lab/host.ts';
import { Lab } from '../src/lab/lab.ts';
import { ReplicaClient } from '../src/native/replica.ts';
import type { Bench, Findings } from './suite/bench.ts';
import { median, plain } from './suite/statistics.ts';
import { dir, module, settled } from './takeover/holdfast.ts';
import { asPostgres, limitMs, postgresqlMirror } from './takeover/postgresql.ts';

/** What pgbench has added to the journal at the fault. */
const writtenBytes = 48 * 2 ** 20;

async function until(what: string, everyMs: number, look: () => Promise<boolean>): Promise<void> {
  for (const endMs = performance.now() + limitMs; !(await look()); await delay(everyMs)) {
    if (performance.now() > endMs) throw new Error(`waited in vain for ${what}`);
  }
}

/** Returns the time from the power failure until the other server has opened the address. */
async function takeOver(
  cluster: LabCluster,
  from: Host,
  to: Host,
  rehearses: boolean,
): Promise<number> {
  const agent = cluster.client(to);
  // PostgreSQL has the same amount to recover in every round.
  await from.exec([...asPostgres, 'psql', '-c', 'CHECKPOINT'], { timeoutMs: limitMs });
  const call = {
    method: 'POST',
    path: `/modules/${module}/drill`,
    json: {},
    timeoutMs: 3 * limitMs,
  } as const;
  const ending = rehearses
    ? agent.ask<DrillReport>(call).then(({ reason }) => reason?.code, String)
    : null;
  const probes = async () =>
    (await to.exec(['pgrep', '-xf', 'sleep 4242'], { check: false })).stdout !== '';
  if (rehearses) await until('the rehearsal', 200, probes);
  // The agent's status is up to a second old.
  const engine = await ReplicaClient.connect(to.path(`/run/holdfast/replica/${module}.sock`));
  const written = async (): Promise<number> => {
    const { all } = await engine.status();
    // Each write leaves half a block unused, on average.
    return Number(all['written_bytes']) + 2048 * Number(all['writes']);
  };
  const wanted = (await written()) + writtenBytes;
  await from.spawn([...asPostgres, 'pgbench', '-n', '-c', '4', '-T', '600']);
  await until('pgbench', 50, async () => (await written()) >= wanted).finally(() => engine.close());
  const faultMs = performance.now();
  await from.power();
  await until('the takeover', 10, async () => {
    const { state, readiness } = await agent.module(module);
    return state === 'ALONE' && readiness === 'Ready';
  });
  const ms = performance.now() - faultMs;
  const code = await ending;
  if (rehearses && code !== 'HF-DRILL-009')
    throw new Error(`the rehearsal ended before the fault: ${code}`);
  return ms;
}

export const bench: Bench = {
  name: 'drill-takeover',
  needsRoot: true,
  options: { rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 1 : 3, 1, 100);
    const lab = await Lab.up({ hosts: ['s1', 's2', 'wit'] });
    run.atEnd(() => lab.down());
    const cluster = await postgresqlMirror(lab, { probe: '#!/bin/sh\nsleep 4242\n' });
    const without = { name: 'without a rehearsal', ms: [] as number[] };
    const during = { name: 'during a rehearsal', ms: [] as number[] };
    let [from, to] = [lab.host('s1'), lab.host('s2')];
    for (let number = 1; number <= rounds; number++) {
      for (const kind of [without, during]) {
        const ms = await takeOver(cluster, from, to, kind === during);
        kind.ms.push(ms);
        run.say(`${kind.name}: ${ms.toFixed(0)} ms`, number, rounds);
        await from.boot();
        await from.keep(dir);
        await cluster.startAgent(from);
        await settled(cluster, limitMs);
        [from, to] = [to, from];
      }
    }
    const rows = [without, during].map(({ name, ms }) => ({
      name,
      cells: [plain(median(ms)), plain(Math.max(...ms))],
    }));
    const columns = ['p50', 'max'].map((name) => ({ name, digits: 0 }));
    return {
      title: `how long a takeover of PostgreSQL takes during a rehearsal; ${rounds} rounds each`,
      tables: [{ title: 'the primary loses its power under pgbench, ms', columns, rows }],
      targets: [
        {
          id: 'drill-takeover',
          what: 'p50 during a rehearsal - p50 without one, ms',
          figure: plain(median(during.ms) - median(without.ms)),
          digits: 0,
          relation: '<=',
          limit: 1000,
        },
      ],
      facts: {
        order: 'no seed: with and without a rehearsal in turn; no warm-up: all rounds count',
      },
    };
  },
};
