/**
 * `drill-takeover [--rounds N]`: measures how much longer a takeover of PostgreSQL takes in the middle of a rehearsal
 * or a backup, whose view has to keep what pgbench overwrites. Rounds with and without them take turns.
 */
import { join } from 'node:path';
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

/** Begins some work on the standby. Resolves with a check that only the takeover has ended it. */
type Work = (cluster: LabCluster, from: Host, to: Host) => Promise<() => Promise<void>>;

const post = (what: string) =>
  ({
    method: 'POST',
    path: `/modules/${module}/${what}`,
    json: {},
    timeoutMs: 3 * limitMs,
  }) as const;

const prints = (host: Host, script: string) => async () =>
  (await host.exec(['sh', '-c', script], { check: false })).stdout !== '';

const rehearse: Work = async (cluster, _from, to) => {
  const report = cluster.client(to).ask<DrillReport>(post('drill'));
  const ending = report.then(({ reason }) => reason?.code, String);
  await until('the rehearsal', 200, prints(to, "pgrep -xf 'sleep 4242'"));
  return async () => {
    const code = await ending;
    if (code !== 'HF-DRILL-009') throw new Error(`the rehearsal ended before the fault: ${code}`);
  };
};

const backUp: Work = async (cluster, from, to) => {
  // This sparse file keeps restic reading until the fault.
  const ballast = join(dir, 'ballast');
  await from.exec(['sh', '-ec', `truncate -s 256G ${ballast}; sync ${ballast}`]);
  const ending = cluster
    .client(to)
    .ask(post('backup'))
    .then(() => 'it is complete', String);
  const reading = `for pid in $(pgrep -x restic); do find /proc/$pid/fd -lname ${ballast}; done`;
  await until('the backup', 200, prints(to, reading));
  await from.exec(['rm', ballast]);
  return async () => {
    const why = await ending;
    if (!why.includes('was taking over'))
      throw new Error(`the backup ended before the fault: ${why}`);
  };
};

/** Returns the time from the power failure until the other server has opened the address. */
async function takeOver(
  cluster: LabCluster,
  from: Host,
  to: Host,
  work: Work | null,
): Promise<number> {
  const agent = cluster.client(to);
  // PostgreSQL has the same amount to recover in every round.
  await from.exec([...asPostgres, 'psql', '-c', 'CHECKPOINT'], { timeoutMs: limitMs });
  const checkEnd = await work?.(cluster, from, to);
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
  await checkEnd?.();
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
    const json = { repository: join(lab.dir, 'repository'), every: 'off', rehearse: 'off' };
    await cluster.client(lab.host('s1')).ask({ ...post('backups/settings'), method: 'PUT', json });
    const without = { name: 'without a rehearsal', work: null, ms: [] as number[] };
    const during = [
      { id: 'drill-takeover', name: 'during a rehearsal', work: rehearse, ms: [] as number[] },
      { id: 'backup-takeover', name: 'during a backup', work: backUp, ms: [] as number[] },
    ];
    let [from, to] = [lab.host('s1'), lab.host('s2')];
    for (let number = 1; number <= rounds; number++) {
      for (const kind of [without, ...during]) {
        const ms = await takeOver(cluster, from, to, kind.work);
        kind.ms.push(ms);
        run.say(`${kind.name}: ${ms.toFixed(0)} ms`, number, rounds);
        await from.boot();
        await from.keep(dir);
        await cluster.startAgent(from);
        await settled(cluster, limitMs);
        [from, to] = [to, from];
      }
    }
    const rows = [without, ...during].map(({ name, ms }) => ({
      name,
      cells: [plain(median(ms)), plain(Math.max(...ms))],
    }));
    const columns = ['p50', 'max'].map((name) => ({ name, digits: 0 }));
    return {
      title: `how long a takeover of PostgreSQL takes during a rehearsal or a backup; ${rounds} rounds each`,
      tables: [{ title: 'the primary loses its power under pgbench, ms', columns, rows }],
      targets: during.map(({ id, name, ms }) => ({
        id,
        what: `p50 ${name} - p50 without one, ms`,
        figure: plain(median(ms) - median(without.ms)),
        digits: 0,
        relation: '<=',
        limit: 1000,
      })),
      facts: {
        order: 'no seed: the three kinds in turn; no warm-up: all rounds count',
      },
    };
  },
};
