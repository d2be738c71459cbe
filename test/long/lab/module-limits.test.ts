/** Tests that the ready-made modules bear their connection limit and a full disk. They all share the same minutes. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { disk, type LimitApp, limitApps } from '../../support/lab/limit-apps.ts';
import { eventually, skip as noLab } from '../../support/lab/support.ts';

const programs = [
  '/usr/lib/postgresql',
  '/usr/sbin/mariadbd',
  '/usr/bin/redis-server',
  '/usr/sbin/nginx',
];
const absent = programs.find((path) => !existsSync(path));
const skip = absent === undefined ? noLab : `needs ${absent}`;
const minuteMs = 60_000;
const patienceMs = 180_000;

describe('ready-made modules at their limits', { skip, timeout: 1_200_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let client: Host;
  let a: Host;
  let count = 0;
  const acknowledged = new Map(limitApps.map((app) => [app, new Array<number>()]));

  const each = <T>(act: (app: LimitApp) => Promise<T>) => Promise.all(limitApps.map(act));
  const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script], { cwd: '/' });
  const hostsOf = ({ mode }: LimitApp) => (mode === 'light' ? [a] : cluster.hosts);
  const addressOf = (app: LimitApp): string =>
    app.mode === 'light' ? a.address() : lab.vip(limitApps.indexOf(app) + 1);
  const until = (what: string, look: () => Promise<boolean>) =>
    eventually(what, async () => (await look()) || delay(1000, null), patienceMs);

  /** Runs a command of the client. Returns its output, or null if it fails. */
  async function ask(app: LimitApp, script: string): Promise<string | null> {
    const argv = [
      'timeout',
      '10',
      'bash',
      '-o',
      'pipefail',
      '-c',
      `AT=${addressOf(app)}; ${script}`,
    ];
    const { code, stdout } = await client.exec(argv, { check: false });
    return code === 0 ? stdout : null;
  }

  async function writes(app: LimitApp, isSaved = false): Promise<boolean> {
    const number = ++count;
    const save = isSaved && app.save !== undefined ? ` && ${app.save}` : '';
    const isDone = (await ask(app, `i=${number}; ${app.write ?? app.read}${save}`)) !== null;
    if (isDone && app.write !== undefined) acknowledged.get(app)?.push(number);
    return isDone;
  }

  const ready = (app: LimitApp) =>
    until(`${app.module} to be ready on all its servers`, async () => {
      const all = hostsOf(app).map((host) => cluster.client(host).module(app.module));
      return (await Promise.all(all)).every(({ readiness }) => readiness === 'Ready');
    });

  async function servesItsData(app: LimitApp): Promise<void> {
    await until(`${app.module} to serve`, async () => {
      const stored = (await writes(app)) ? await ask(app, app.read) : null;
      if (stored === null) return false;
      const numbers = new Set(stored.split('\n').map(Number));
      const lost = acknowledged.get(app)?.filter((number) => !numbers.has(number));
      assert.deepEqual(lost, [], `${app.module} has lost writes`);
      return true;
    });
    await ready(app);
  }

  /** Returns how often the application has been started, on all servers together. */
  async function starts(app: LimitApp): Promise<number> {
    const query = { module: app.module, limit: 1000 };
    const events = await Promise.all(
      hostsOf(app).map((host) => cluster.client(host).events(query)),
    );
    return events.flat().filter(({ text }) => /^start_(prim|both) (done|failed)/.test(text)).length;
  }

  /** Returns the modules of which an alert says that they are alive but not ready. */
  async function busy(): Promise<readonly string[]> {
    const all = await Promise.all(cluster.hosts.map((host) => cluster.client(host).status()));
    const alerts = all.flatMap((status) => status.alerts);
    return alerts.flatMap(({ id }) => /^module\.(\w+)\.busy:/.exec(id)?.[1] ?? []);
  }

  before(async () => {
    lab = await Lab.up({ hosts: 2 });
    const path = join(lab.dir, 'register');
    mkdirSync(path);
    writeFileSync(join(path, 'holdfast-register'), '');
    cluster = await LabCluster.start(lab, { arbiter: { type: 'directory', path } });
    [a, client] = [cluster.hosts[0], lab.clients[0]] as [Host, Host];
    for (const host of cluster.hosts) {
      const image = join(lab.dir, `${host.name}.img`);
      const logs = '/var/log/holdfast/modules';
      // The logs of the applications are on the same disk as their data.
      await sh(
        host,
        `truncate -s 1G ${image}; mkfs.ext4 -q -m 0 ${image}; mkdir -p ${disk} ${logs}; mount -o loop ${image} ${disk}
        cd ${disk}; mkdir logs ${limitApps.map(({ module }) => module).join(' ')}; mount --bind logs ${logs}`,
      );
    }
    for (const app of limitApps) {
      const { module, edit = '' } = app;
      const macros = {
        VIP: addressOf(app),
        DIR: `${disk}/${module}`,
        PORT: `${app.port}`,
        PASSWORD: 'secret',
      };
      const xml = (shipped: string): string =>
        setMacros(shipped, macros).replace('timing="default"', 'timing="vm"');
      await cluster.install(module, `modules/${module}`, xml, hostsOf(app));
      for (const host of hostsOf(app))
        await sh(host, `cd /etc/holdfast/modules/${module}; ${edit}`);
    }
    await each(async (app) => {
      await cluster.startModule(app.module, hostsOf(app));
      // While everything starts, the arbiter may answer too late for the command. The order remains valid.
      if (app.mode === 'mirror') await cluster.client(a).prim(app.module, false).catch(String);
      await ready(app);
      if (app.mode === 'farm') await cluster.settled(app.module, cluster.hosts);
      await sh(a, app.prepare ?? '');
    });
    await each(servesItsData);
  });
  after(async () => lab?.down());

  test('a minute at the connection limit restarts nothing', async (t) => {
    const program = join(import.meta.dirname, '../../support/lab/crowd.js');
    const startsBefore = await each(starts);
    const crowds = await each(async (app) => {
      const words = [
        addressOf(app),
        `${app.port}`,
        `${app.crowd}`,
        Buffer.from(app.hello).toString('hex'),
      ];
      const crowd = await client.spawn([process.execPath, program, ...words]);
      t.after(() => crowd.kill('SIGKILL'));
      await until(
        `${app.module} to refuse a client`,
        async () => (await ask(app, app.read)) === null,
      );
      return crowd;
    });
    await delay(minuteMs);
    for (const module of ['mariadb', 'redis', 'nginx_sqlite', 'nginx_farm']) {
      await until(`an alert about ${module}`, async () => (await busy()).includes(module));
    }
    for (const crowd of crowds) crowd.kill('SIGKILL');
    await each(servesItsData);
    assert.deepEqual(await each(starts), startsBefore);
    await until('the alerts to end', async () => (await busy()).length === 0);
  });

  for (const [which, servers] of [
    ['the primary', 1],
    ['both servers', 2],
  ] as const) {
    test(`after a minute with a full disk on ${which}, each serves its data without an operator`, async (t) => {
      const hosts = cluster.hosts.slice(0, servers);
      const startsBefore = await each(starts);
      const refused = new Set<LimitApp>();
      // A mirror moves if the other server has room, and takes along only what the application has written.
      const moves = servers === 1;
      await each((app) => until(`${app.module} to write`, () => writes(app, moves)));
      // It is repeated, because applications free some space when they fail.
      // What they free in the meantime is left to the next round, since small steps would take minutes.
      const fill = `for size in 64M 4M 256K 4K; do for step in $(seq 64); do
        fallocate -o $(stat -c %s ${disk}/filler || echo 0) -l $size ${disk}/filler || break; done; done`;
      await Promise.all(hosts.map((host) => sh(host, fill)));
      const endMs = performance.now() + minuteMs;
      const repeat = async (act: () => Promise<unknown>): Promise<void> => {
        while (performance.now() < endMs) await Promise.all([act(), delay(1000)]);
      };
      await Promise.all([
        each((app) => repeat(async () => (await writes(app, moves)) || refused.add(app))),
        ...hosts.map((host) => repeat(() => sh(host, fill))),
      ]);
      for (const host of hosts) await sh(host, `rm ${disk}/filler`);
      await each(async (app) => {
        await servesItsData(app);
        const more = (await starts(app)) - (startsBefore[limitApps.indexOf(app)] ?? 0);
        const seconds = Math.round((performance.now() - endMs) / 1000);
        t.diagnostic(`${app.module}: ${more} starts, whole again after ${seconds} s`);
        assert.ok(
          app.mode === 'farm' || refused.has(app),
          `${app.module} has not met the full disk`,
        );
      });
    });
  }
});
