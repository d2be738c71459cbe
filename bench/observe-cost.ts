/** `observe-cost [--rounds N]`: measures what observing their files costs PostgreSQL and nginx. */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../src/lab/host.ts';
import { Lab } from '../src/lab/lab.ts';
import { until } from '../src/lab/tool.ts';
import { cgroupMount, Observer, parseAccessLog } from '../src/native/observer.ts';
import type { Bench, Findings, Run } from './suite/bench.ts';
import { medianOf } from './suite/statistics.ts';

const windowMs = 250;
const settleMs = 50;
const unit = 'app.service';
const asPostgres = 'setpriv --reuid postgres --regid postgres --clear-groups';
const pgBin = '$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)';
const pgbench = 'env PGDATABASE=postgres pgbench -h 127.0.0.1 -U postgres';
/** These are Debian's settings, with one worker. */
const nginxConf = `daemon off; master_process off; pid /srv/pid; error_log stderr; events {}
  http { sendfile on; tcp_nopush on; access_log /srv/access.log; server { root /srv; } }`;

/** `used` matches a file that the observer must see. */
const workloads = [
  {
    name: 'pgbench',
    serve: `install -d -o postgres /srv/db; ${asPostgres} ${pgBin}/initdb -NA trust /srv/db
      exec ${asPostgres} ${pgBin}/postgres -FD /srv/db -k /srv/db`,
    prepare: `${pgbench} -iqs 4`,
    load: `${pgbench} -n -c 4 -T 86400`,
    touch: `${pgbench} -n -t 1`,
    used: /\/db\/base\//,
  },
  {
    name: 'nginx',
    serve: `head -c 4096 /dev/zero >/srv/page; echo '${nginxConf}' >/srv/nginx.conf
      exec nginx -c /srv/nginx.conf`,
    prepare: 'wrk -t 1 -c 1 -d 1 http://127.0.0.1/page',
    load: 'wrk -t 1 -c 32 -d 86400 http://127.0.0.1/page',
    touch: 'true',
    used: /\/page$/,
  },
];
type Workload = (typeof workloads)[number];

/** Returns the TCP segments per second in the network of a process. Each request has as many. */
async function throughput(pid: number): Promise<number> {
  const segments = (): number =>
    Number(/^Tcp:(?: -?\d+){9} (\d+)/m.exec(readFileSync(`/proc/${pid}/net/snmp`, 'utf8'))?.[1]);
  await delay(settleMs);
  const [before, fromMs] = [segments(), performance.now()];
  await delay(windowMs);
  return (1000 * (segments() - before)) / (performance.now() - fromMs);
}

/** Starts the server in the cgroup of its unit, and its clients outside. */
async function startLoad(host: Host, group: string, { serve, prepare, load }: Workload) {
  const server = await host.spawn(['sh', '-ec', `cd /; read go; exec >/dev/null 2>&1; ${serve}`]);
  writeFileSync(join(group, 'cgroup.procs'), String(server.pid));
  server.child.stdin?.end('\n');
  await host.exec(['sh', '-c', `until ${prepare}; do sleep 0.5; done`], { timeoutMs: 40_000 });
  return host.spawn(['sh', '-c', `exec ${load}`], { stdio: 'ignore' });
}

async function measure(run: Run, group: string, workload: Workload, rounds: number) {
  const { name, touch, used } = workload;
  const lab = await Lab.up({ hosts: 1, clients: 0 });
  const down = run.atEnd(() => lab.down());
  const host = lab.host('s1');
  const { pid } = await startLoad(host, group, workload);
  const [lock, log] = [join(lab.dir, 'observer.lock'), join(lab.dir, 'accesses')];
  let hook = '';
  const observing = async <T>(work: () => Promise<T>): Promise<T> => {
    const observer = new Observer({ lock, cgroup: dirname(group) });
    try {
      hook = await observer.watch(new Map([[log, [unit]]]));
      return await work();
    } finally {
      Observer.dismiss(lock);
      observer.leave();
      await until(() => observer.hasEnded, 10_000);
    }
  };
  await observing(() => Promise.all([host.exec(['sh', '-c', touch]), delay(2000)]));
  const { reads, writes } = parseAccessLog(readFileSync(log, 'utf8'));
  if (![...reads.keys(), ...writes].some((path) => used.test(path))) {
    throw new Error(`the observer does not see the files of ${name}`);
  }
  const [off, on]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    run.say(name, round, rounds);
    if (round % 2 === 0) off.push(await throughput(pid));
    on.push(await observing(() => throughput(pid)));
    if (round % 2 === 1) off.push(await throughput(pid));
  }
  await down();
  const cost = on.map((rate, round) => 100 * (1 - rate / (off[round] ?? Number.NaN)));
  return { name, hook, off, on, cost };
}

export const bench: Bench = {
  name: 'observe-cost',
  needsRoot: true,
  options: { rounds: { type: 'string' } },
  run: async (run): Promise<Findings> => {
    const rounds = run.count('rounds', run.isQuick ? 6 : 100, 1, 10_000);
    const group = join(cgroupMount(), `holdfast-bench.${process.pid}`, unit);
    mkdirSync(group, { recursive: true });
    run.atEnd(async () => [group, dirname(group)].forEach((one) => rmdirSync(one)));
    const results = [];
    for (const workload of workloads) results.push(await measure(run, group, workload, rounds));
    return {
      title: `what observing costs a busy application; ${rounds} rounds of ${windowMs} ms`,
      tables: [
        {
          title: 'throughput, in TCP segments per second',
          columns: [
            { name: 'unobserved', digits: 0 },
            { name: 'observed', digits: 0 },
            { name: 'cost %', digits: 1 },
          ],
          rows: results.map(({ name, off, on, cost }) => ({
            name,
            cells: [off, on, cost].map(medianOf),
          })),
        },
      ],
      targets: results.map(({ name, cost }) => ({
        id: `observe-cost-${name}`,
        what: `observing ${name}, % of its throughput`,
        figure: medianOf(cost),
        digits: 1,
        relation: '<=',
        limit: 2,
      })),
      facts: { "the observer's hook": results[0]?.hook ?? '' },
    };
  },
};
