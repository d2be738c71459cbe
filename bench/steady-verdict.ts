/**
 * `steady-verdict [--minutes N]`: watches the verdict and the alerts of a healthy PostgreSQL mirror under pgbench, and
 * measures what its inspections cost each server.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { inspectEveryMs } from '../src/agent/protection/inspector.ts';
import type { LabCluster } from '../src/lab/cluster.ts';
import type { Host } from '../src/lab/host.ts';
import { Lab } from '../src/lab/lab.ts';
import { agentCpuMs } from './failover/footprint.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { plain } from './suite/statistics.ts';
import { module } from './takeover/holdfast.ts';
import { asPostgres, limitMs, postgresqlMirror } from './takeover/postgresql.ts';

const transactionsPerS = 100;
const lookMs = 1000;
const inspections = 20;
const restMs = 20_000;

const inspect = (cluster: LabCluster, host: Host): Promise<unknown> =>
  cluster
    .client(host)
    .ask({ method: 'POST', path: `/modules/${module}/inspect`, timeoutMs: limitMs });

/** Returns how often a server has shown another verdict than `protected`, and how many alerts it has had. */
async function watch(run: Run, cluster: LabCluster, host: Host, minutes: number) {
  const agent = cluster.client(host);
  const [last] = await agent.events({ limit: 1 });
  const standing = (await agent.status()).alerts;
  let unprotected = 0;
  const endMs = performance.now() + minutes * 60_000;
  for (; performance.now() < endMs; await delay(lookMs)) {
    const { protection } = await agent.module(module);
    if (protection?.verdict === 'protected') continue;
    unprotected++;
    run.say(`${host.name}: ${protection?.risks.map(({ text }) => text).join('; ')}`);
  }
  const events = await agent.events({ after: last?.seq ?? 0, limit: 1000 });
  const raised = events.filter(({ kind, data }) => kind === 'alert' && data['raised'] === true);
  const alerts = [...standing.map(({ message }) => message), ...raised.map(({ text }) => text)];
  for (const text of alerts) run.say(`${host.name}: ${text}`);
  return { unprotected, alerts: alerts.length };
}

async function spentDuring(hosts: readonly Host[], work: () => Promise<unknown>) {
  const before = hosts.map(agentCpuMs);
  const fromMs = performance.now();
  await work();
  const cpuMs = hosts.map((host, at) => agentCpuMs(host) - (before[at] ?? 0));
  return { cpuMs, wallMs: performance.now() - fromMs };
}

/** Returns the processor time of one inspection on each server, without what the agent does anyway. */
async function inspectionCpuMs(cluster: LabCluster, asked: Host): Promise<number[]> {
  const busy = await spentDuring(cluster.hosts, async () => {
    for (let count = 0; count < inspections; count++) await inspect(cluster, asked);
  });
  // No inspection is due so soon after the last one.
  const idle = await spentDuring(cluster.hosts, () => delay(restMs));
  const anywayMs = idle.cpuMs.map((ms) => (ms * busy.wallMs) / idle.wallMs);
  return busy.cpuMs.map((ms, at) => (ms - (anywayMs[at] ?? 0)) / inspections);
}

export const bench: Bench = {
  name: 'steady-verdict',
  needsRoot: true,
  options: { minutes: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const minutes = run.count('minutes', run.isQuick ? 1 : 30, 1, 1440);
    const lab = await Lab.up({ hosts: ['s1', 's2', 'wit'] });
    run.atEnd(() => lab.down());
    const cluster = await postgresqlMirror(lab);
    const primary = lab.host('s1');
    const limit = ['-R', String(transactionsPerS), '-T', String(minutes * 60 + 600)];
    const { child } = await primary.spawn([...asPostgres, 'pgbench', '-n', '-c', '4', ...limit]);
    await inspect(cluster, primary);
    await cluster.until('the first verdict', (statuses) =>
      statuses.every(({ modules }) => modules[0]?.protection?.verdict === 'protected'),
    );
    const seen = await Promise.all(cluster.hosts.map((host) => watch(run, cluster, host, minutes)));
    const costs = await inspectionCpuMs(cluster, primary);
    if (child.exitCode !== null) throw new Error('pgbench has ended early');
    const percentOf = (cpuMs: number): number => (100 * cpuMs) / inspectEveryMs;
    const rows = seen.map(({ unprotected, alerts }, at) => ({
      name: at === 0 ? 'primary' : 'secondary',
      cells: [unprotected, alerts, costs[at] ?? 0, percentOf(costs[at] ?? 0)].map(plain),
    }));
    const columns = [
      { name: 'seconds not protected', digits: 0 },
      { name: 'alerts', digits: 0 },
      { name: 'CPU ms per inspection', digits: 0 },
      { name: '% of a core', digits: 2 },
    ];
    return {
      title: `the verdict on a healthy mirror during ${minutes} min of pgbench, and what its inspections cost`,
      tables: [{ title: `${transactionsPerS} transactions a second`, columns, rows }],
      targets: [
        {
          id: 'steady-verdict-calm',
          what: 'other verdicts than protected, and alerts',
          figure: plain(seen.reduce((sum, one) => sum + one.unprotected + one.alerts, 0)),
          digits: 0,
          relation: '<=',
          limit: 0,
        },
        {
          id: 'steady-verdict-cost',
          what: 'inspections on the busier server, % of a core',
          figure: plain(percentOf(Math.max(...costs))),
          digits: 2,
          relation: '<',
          limit: 0.5,
        },
      ],
    };
  },
};
