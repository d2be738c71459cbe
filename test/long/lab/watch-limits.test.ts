/**
 * Tests that services under `holdfast watch` bear their connection limit and a full disk. They all share the same
 * minutes, and one disk with their logs and with Holdfast.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { servicesHere } from '../../support/lab/healing/services.ts';
import { Watched } from '../../support/lab/healing/world.ts';
import { disk, type LimitApp, limitApps } from '../../support/lab/limit-apps.ts';
import { lacksForSystemd } from '../../support/lab/systemd-host.ts';

const skip = lacksForSystemd('nginx', 'redis-server', 'mariadb-server', 'postgresql');
const minuteMs = 60_000;
const patienceMs = 180_000;

/** `edit` runs before the start of the unit, and `prepare` after it. */
type App = LimitApp & { readonly unit: string };

/** Returns the services as Debian ships them, but with limits that are soon reached. */
function appsHere(): readonly App[] {
  const like = (name: string) => limitApps.find(({ module }) => module === name) as LimitApp;
  const cluster = servicesHere().find(({ name }) => name === 'postgresql');
  assert.ok(cluster !== undefined);
  return [
    {
      ...like('nginx_farm'),
      module: 'nginx',
      unit: 'nginx',
      port: 80,
      edit: `chown www-data /var/www; echo 'server { root /var/www; autoindex on; dav_methods PUT; }' >/etc/nginx/sites-available/default
        sed -i 's/worker_connections .*/worker_connections 32;/; s/worker_processes .*/worker_processes 2;/' /etc/nginx/nginx.conf`,
      write: 'curl -fsS --noproxy "*" -X PUT -d $i http://$AT/$i',
      read: `curl -fsS --noproxy "*" http://$AT/ | cut -s -d'"' -f2`,
    },
    {
      // It has only snapshots, so a restart on a full disk would lose data.
      ...like('redis'),
      unit: 'redis-server',
      edit: "printf 'maxclients 20\\nsave 5 1\\n' >>/etc/redis/redis.conf",
      write: 'redis-cli -e RPUSH numbers $i',
      read: 'redis-cli -e LRANGE numbers 0 -1',
    },
    {
      ...like('mariadb'),
      unit: 'mariadb',
      edit: `printf '[mysqld]\\nmax_connections = 20\\nconnect_timeout = 300\\n' >/etc/mysql/conf.d/limits.cnf
        mariadb-install-db --user=mysql --skip-test-db`,
    },
    {
      // With small segments, its log has little space in reserve.
      ...like('postgresql'),
      unit: cluster.unit,
      edit: `${cluster.prepare} --wal-segsize=1`,
      prepare:
        "psql -U postgres -c 'CREATE TABLE t (v int, p text); ALTER TABLE t ALTER p SET STORAGE EXTERNAL'",
    },
  ];
}

const oneDisk = `set -e
  mkdir ${disk}; mount -t tmpfs -o size=400m tmpfs ${disk}
  for dir in /var/{lib,log}/{holdfast,nginx,redis,postgresql} /var/lib/mysql /var/www; do
    mkdir -p ${disk}$dir; chown --reference=$dir ${disk}$dir; chmod --reference=$dir ${disk}$dir
    mount --bind ${disk}$dir $dir
  done`;

describe('watched services at their limits', { skip, timeout: 900_000 }, () => {
  let world: Watched;
  let count = 0;
  const apps = skip === false ? appsHere() : [];
  const acknowledged = new Map(apps.map((app) => [app, new Array<number>()]));

  const each = <T>(act: (app: App) => Promise<T>) => Promise.all(apps.map(act));
  const runOf = ({ unit }: App) => world.server.property(unit, 'InvocationID');
  const story = () => world.sh('holdfast status; holdfast events | tail -60');
  const until = (what: string, look: () => Promise<boolean>) =>
    world
      .until(what, async () => (await look()) || delay(900, false), patienceMs)
      .catch(async (error: Error) => assert.fail(`${error.message}\n${await story()}`));
  const isBusy = async (module: string) =>
    (await world.client.status()).alerts.some(({ id }) => id.startsWith(`module.${module}.busy:`));

  /** Runs a command of a client. Returns its output, or null if it fails. */
  async function ask(script: string): Promise<string | null> {
    const argv = ['timeout', '10', 'bash', '-o', 'pipefail', '-c', `AT=127.0.0.1; ${script}`];
    const { code, stdout } = await world.server.exec(argv, { check: false });
    return code === 0 ? stdout : null;
  }

  async function writes(app: App): Promise<boolean> {
    const number = ++count;
    const isDone = (await ask(`i=${number}; ${app.write}`)) !== null;
    if (isDone) acknowledged.get(app)?.push(number);
    return isDone;
  }

  async function servesItsData(app: App): Promise<void> {
    const { module } = app;
    await until(`${module} to serve and to be watched`, async () => {
      const { readiness, resources } = await world.client.module(module);
      const isUp = readiness === 'Ready' && Object.values(resources).every((one) => one === 'up');
      return isUp && !(await isBusy(module)) && writes(app);
    });
    const stored = new Set((await ask(app.read))?.split('\n').map(Number));
    const lost = acknowledged.get(app)?.filter((number) => !stored.has(number));
    assert.deepEqual(lost, [], `${module} has lost writes`);
  }

  before(async () => {
    world = await Watched.boot([]);
    await world.sh(oneDisk);
    const run = (script: string) =>
      world.server.exec(['bash', '-ec', script], { cwd: '/', timeoutMs: patienceMs });
    await each(({ edit, unit, prepare = '' }) =>
      run(`${edit}\nsystemctl start ${unit}\n${prepare}`),
    );
    for (const { unit, module } of apps) await run(`holdfast watch ${unit} -m ${module}`);
    await each(servesItsData);
  });
  after(() => world?.down());

  test('a minute at the connection limit raises alerts, and restarts nothing', async (t) => {
    const program = join(import.meta.dirname, '../../support/lab/crowd.js');
    const runs = await each(runOf);
    const end = () => world.succeeds("systemctl stop 'crowd-*'");
    t.after(end);
    await each(async ({ module, port, crowd, hello, read }) => {
      const words = `127.0.0.1 ${port} ${crowd} ${Buffer.from(hello).toString('hex')}`;
      await world.sh(`systemd-run --unit=crowd-${module} ${process.execPath} ${program} ${words}`);
      await until(`${module} to refuse a client`, async () => (await ask(read)) === null);
    });
    const alerted = each(({ module }) => until(`an alert about ${module}`, () => isBusy(module)));
    await Promise.all([alerted, delay(minuteMs)]);
    await end();
    await each(servesItsData);
    assert.deepEqual(await each(runOf), runs, await story());
  });

  test('after a minute with a full disk, each serves its data without an operator', async (t) => {
    const runs = await each(runOf);
    const refused = new Set<App>();
    // It is repeated, because applications free some space when they fail.
    const fill = () => world.succeeds(`cat /dev/zero >>${disk}/filler`);
    await fill();
    const endMs = performance.now() + minuteMs;
    const repeat = async (act: () => Promise<unknown>): Promise<void> => {
      while (performance.now() < endMs) await Promise.all([act(), delay(1000)]);
    };
    const writing = each((app) => repeat(async () => (await writes(app)) || refused.add(app)));
    await Promise.all([writing, repeat(fill)]);
    await world.sh(`rm ${disk}/filler`);
    await each(async (app) => {
      const { module } = app;
      await servesItsData(app);
      const isSame = runs.includes(await runOf(app));
      const seconds = Math.round((performance.now() - endMs) / 1000);
      t.diagnostic(
        `${module} ${isSame ? 'kept running' : 'was restarted'}, and was well after ${seconds} s`,
      );
      assert.ok(refused.has(app), `${module} has not met the full disk`);
      // The two databases may end by themselves.
      if (module === 'nginx' || module === 'redis') assert.ok(isSame, await story());
    });
  });
});
