import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { probeScript } from '../../../src/checkers/probes.ts';
import { installPackage, packageFolder, readUserconfig } from '../../../src/module/package.ts';
import { startTicks } from '../../../src/module/process.ts';
import { runScript, type ScriptAction, succeeded } from '../../../src/module/scripts.ts';
import { eventually, temporaryPaths } from '../../support/module/helpers.ts';
import { configOf, decided, Host, repository } from '../../support/module/host.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces');

/*
 * Tests the ready-made mirrors with the real servers, each in its own network namespace. The other
 * server of the mirror is represented by a second data folder: a copy of what was on the disk at
 * some moment.
 */

interface App {
  readonly name: string;
  /** One of the application's programs, and the package that contains it. */
  readonly program: string;
  readonly install: string;
  readonly vars: Readonly<Record<string, string>>;
  /** Stores a number. Throws unless the server has acknowledged it. */
  readonly write: (host: Host, value: number) => void;
  readonly read: (host: Host) => readonly number[];
  /**
   * The file in which the other server has left a process id in the data, or null if there is none.
   */
  readonly pidFile: string | null;
}

const numbers = (text: string): number[] => text.trim().split(/\s+/).filter(Boolean).map(Number);

const psql = (host: Host, sql: string): string => {
  const words = [
    '-h',
    host.vars['SOCKETS'] ?? '',
    '-v',
    'ON_ERROR_STOP=1',
    '-Atqc',
    sql,
    'postgres',
  ];
  const user = ['--reuid=postgres', '--regid=postgres', '--init-groups', 'psql'];
  return host.exec('setpriv', [...user, ...words]);
};
const mariadb = (host: Host, sql: string): string => {
  const socket = `--socket=${host.vars['SOCKETS']}/mysqld.sock`;
  return host.exec('mariadb', ['--no-defaults', socket, '-uroot', '-N', '-e', sql]);
};
const redis = (host: Host, ...words: string[]): string =>
  host.exec('redis-cli', ['-e', '--no-auth-warning', '-a', 'secret', ...words]);
const notes = 'http://127.0.0.1/notes';

const apps: readonly App[] = [
  {
    name: 'postgresql',
    program: '/usr/lib/postgresql',
    install: 'postgresql',
    vars: {},
    write: (host, value) => {
      psql(host, `CREATE TABLE IF NOT EXISTS t (v int); INSERT INTO t VALUES (${value})`);
    },
    read: (host) => numbers(psql(host, 'SELECT v FROM t ORDER BY v')),
    pidFile: 'data/postmaster.pid',
  },
  {
    name: 'mariadb',
    program: '/usr/sbin/mariadbd',
    install: 'mariadb-server',
    vars: {},
    write: (host, value) => {
      mariadb(
        host,
        `CREATE DATABASE IF NOT EXISTS s; CREATE TABLE IF NOT EXISTS s.t (v INT) ENGINE=InnoDB; INSERT INTO s.t VALUES (${value})`,
      );
    },
    read: (host) => numbers(mariadb(host, 'SELECT v FROM s.t ORDER BY v')),
    pidFile: null,
  },
  {
    name: 'redis',
    program: '/usr/bin/redis-server',
    install: 'redis-server',
    vars: { PASSWORD: 'secret' },
    write: (host, value) => assert.match(redis(host, 'RPUSH', 'list', `${value}`), /^\d+\n$/),
    read: (host) => numbers(redis(host, 'LRANGE', 'list', '0', '-1')),
    pidFile: null,
  },
  {
    name: 'nginx_sqlite',
    program: '/usr/sbin/nginx',
    install: 'nginx-light',
    vars: {},
    write: (host, value) => {
      host.exec('curl', ['-fsS', '--max-time', '10', '-d', `${value}`, notes]);
    },
    read: (host) =>
      numbers(host.exec('curl', ['-fsS', '--max-time', '10', notes]).replace(/^\d+ /gm, '')),
    pidFile: null,
  },
];

const folderOf = ({ name }: App): string => join(repository, 'modules', name);

/**
 * Creates the data folder of both servers, which the users of the database servers must be able to
 * access.
 */
function dataFolder(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), 'hfd-'));
  chmodSync(dir, 0o755);
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const varsOf = (t: TestContext, { vars }: App, dir: string) => ({
  ...vars,
  DIR: dir,
  SOCKETS: dataFolder(t),
});

/** Returns the processes whose working directory is in the data folder. */
function members(dir: string): number[] {
  return readdirSync('/proc')
    .filter((entry) => /^\d+$/.test(entry))
    .map(Number)
    .filter((pid) => {
      try {
        return readlinkSync(`/proc/${pid}/cwd`) === `${dir}/data`;
      } catch {
        return false;
      }
    });
}

/** Kills all processes at the same time, as a power cut does. */
function cutPower(dir: string): void {
  for (let pids = members(dir); pids.length > 0; pids = members(dir)) {
    spawnSync('kill', ['-KILL', ...pids.map(String)]);
  }
}

/** Returns what a start that fails has printed. By default, it must ask for an operator. */
async function whyNot(host: Host, action: ScriptAction = 'start', exit = 78): Promise<string> {
  const result = await runScript({ ...host.scriptRun('start_prim'), action });
  assert.equal(result.exit, exit);
  return readFileSync(result.log ?? '', 'utf8');
}

/** Does the same check as the health gate. */
function isReady(host: Host): boolean {
  const ready = join(host.dirs.bin, 'ready');
  if (!existsSync(ready)) {
    return (
      spawnSync('ip', [
        ...['netns', 'exec', host.netns, 'curl', '-fsS', '--max-time', '5'],
        'http://127.0.0.1/holdfast-ready',
      ]).status === 0
    );
  }
  const env = { ...host.vars, PATH: process.env['PATH'] ?? '', SAFEUSERBIN: host.dirs.bin };
  return spawnSync(ready, { env }).status === 0;
}

test('postgresql syncs file by file, unless a takeover has just synced everything', async (t) => {
  const app = apps.find(({ name }) => name === 'postgresql');
  if (skip !== false) return t.skip(skip);
  if (app === undefined || !existsSync(app.program)) return t.skip('needs postgresql');
  const dir = dataFolder(t);
  const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
  t.after(() => host.run('stop_prim', true));
  const starts = async (action: ScriptAction): Promise<string> => {
    const result = await runScript({ ...host.scriptRun('start_prim'), action });
    assert.equal(isReady(host), true);
    // The repeated checks of the gate must not cause errors in the server's log.
    const log = readFileSync(result.log ?? '', 'utf8');
    assert.doesNotMatch(log, /FATAL/);
    assert.ok(succeeded(result), log);
    return psql(host, 'SHOW recovery_init_sync_method').trim();
  };

  assert.equal(await starts('start'), 'fsync');
  cutPower(dir);
  await host.run('prestart');
  assert.equal(await starts('failover'), 'syncfs');
  // The server has written data and crashed. The script runs again, as after a restart of the
  // agent.
  cutPower(dir);
  assert.equal(await starts('failover'), 'fsync');
  cutPower(dir);
  await host.run('stop_prim', true);
  assert.equal(await starts('restart'), 'fsync');
  await host.run('stop_prim');
  await host.run('stop_prim', true);
  assert.equal(await starts('failover'), 'syncfs');

  // When the mirror stops its service, the script does not wait for a clean stop that hangs.
  const checkpointer = members(dir).find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('checkpointer'),
  );
  assert.ok(checkpointer !== undefined);
  process.kill(checkpointer, 'SIGSTOP');
  const stop = await runScript({ ...host.scriptRun('stop_prim'), action: 'stopwait' });
  assert.match(readFileSync(stop.log ?? '', 'utf8'), /has not ended within 5 s/);

  // The script does not wait for a server that ends at once.
  await host.run('stop_prim', true);
  appendFileSync(join(dir, 'data/postgresql.conf'), 'nonsense\n');
  assert.match(await whyNot(host, 'start', 1), /syntax error[^]*PostgreSQL did not start/);
});

test('postgresql: a recovery longer than START is waited for by the health gate', async (t) => {
  const app = apps.find(({ name }) => name === 'postgresql');
  if (skip !== false) return t.skip(skip);
  if (app === undefined || !existsSync(app.program)) return t.skip('needs postgresql');
  const vars = { ...varsOf(t, app, dataFolder(t)), START: '0' };
  const host = await Host.create(t, app.name, folderOf(app), vars);
  t.after(() => host.run('stop_prim', true));
  const { log, ...result } = await runScript(host.scriptRun('start_prim'));
  const said = readFileSync(log ?? '', 'utf8');
  assert.equal(result.exit, 0, said);
  assert.match(said, /does not answer yet/);
  await eventually(() => isReady(host), 'PostgreSQL to answer');
  app.write(host, 1);
  assert.deepEqual(app.read(host), [1]);

  // One of its processes dies. The recovery waits for another one, which stands still.
  const signal = (name: string, which: NodeJS.Signals): void => {
    for (const pid of members(vars.DIR)) {
      if (spawnSync('cat', [`/proc/${pid}/cmdline`]).stdout.includes(name))
        process.kill(pid, which);
    }
  };
  signal('checkpointer', 'SIGSTOP');
  signal('walwriter', 'SIGKILL');
  const gate = { ...host.scriptRun('start_prim'), file: 'ready', state: 'PRIM' } as const;
  await eventually(() => !isReady(host), 'the recovery to begin');
  await assert.rejects(probeScript(gate, AbortSignal.timeout(10_000)), { kind: 'unready' });
});

test('redis takes a password and a directory as they are written', { skip }, async (t) => {
  const PASSWORD = ` plum\\Q7\\n "$7' ü\\`;
  const DIR = join(dataFolder(t), 'a "b\\n');
  mkdirSync(DIR);
  const host = await Host.create(t, 'redis', join(repository, 'modules/redis'), { PASSWORD, DIR });
  t.after(() => host.run('stop_prim', true));
  await host.run('start_prim');
  const ask = ['--no-auth-warning', '-a', PASSWORD, 'CONFIG', 'GET', 'dir'];
  assert.equal(host.exec('redis-cli', ask), `dir\n${DIR}/data\n`);
});

test('redis loads a snapshot or refuses it, but never starts empty beside it', {
  skip,
}, async (t) => {
  const app = apps.find(({ name }) => name === 'redis');
  if (app === undefined || !existsSync(app.program)) return t.skip('needs redis-server');
  const dir = dataFolder(t);
  const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
  const [snapshot, log] = [join(dir, 'data/dump.rdb'), join(dir, 'data/appendonlydir')];
  const stop = () => runScript({ ...host.scriptRun('stop_prim'), action: 'stop' });
  const serves = async (...values: number[]): Promise<void> => {
    await host.run('start_prim');
    assert.deepEqual(app.read(host), values);
  };
  await serves();
  app.write(host, 1);
  redis(host, 'SAVE');
  const backup = readFileSync(snapshot);
  app.write(host, 2);
  redis(host, 'SAVE');
  app.write(host, 3);
  await stop();
  await serves(1, 2, 3);

  await stop();
  writeFileSync(snapshot, backup.subarray(0, -12));
  assert.match(await whyNot(host), /has appeared or changed since Redis stopped/);
  rmSync(join(log, 'appendonly.aof.manifest'));
  assert.match(await whyNot(host), /has no manifest/);
  rmSync(log, { recursive: true });
  assert.match(await whyNot(host), /is damaged/);
  writeFileSync(snapshot, backup);
  assert.match(await whyNot(host, 'failover'), /may be older/);
  await serves(1);
  app.write(host, 4);
  cutPower(dir);
  await serves(1, 4);

  // The snapshot arrives after a first start, which has created an empty database.
  await stop();
  for (const path of [snapshot, log, join(host.dirs.userVar, 'had-data')])
    rmSync(path, { recursive: true });
  await serves();
  writeFileSync(snapshot, backup);
  await stop();
  await serves(1);
});

// These two servers are stopped with a signal, and the script waits until they have ended.
for (const app of apps.filter(({ name }) => name === 'mariadb' || name === 'redis')) {
  test(`${app.name}: a server is stopped when its files are closed, however much memory it had`, {
    skip: lacks('namespaces'),
  }, async (t) => {
    const dir = dataFolder(t);
    const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
    mkdirSync(join(dir, 'data'));
    // A program with the right name, which works in the data folder and fills 1 GiB of memory.
    const program = join(dir, basename(app.program));
    copyFileSync(realpathSync('/usr/bin/python3'), program);
    const fill =
      'import time; full = bytearray(b"x") * (1 << 30); print(flush=True); time.sleep(60)';
    const server = spawn(program, ['-c', fill], { cwd: join(dir, 'data') });
    await once(server.stdout, 'data');
    await host.run('stop_prim');
    assert.deepEqual(members(dir), []);
  });
}

for (const app of apps) {
  test(`${app.name} is a whole module: it can be packaged, and its configuration is valid`, async (t) => {
    const paths = temporaryPaths(t);
    await installPackage(paths, app.name, await packageFolder(app.name, folderOf(app)), false);
    const xml = (await readUserconfig(paths, app.name)).replaceAll('net1', 'lan1');
    const config = configOf(app.name, xml, [], decided);
    assert.equal(config.service.mode, 'mirror');
    assert.ok(config.ready !== null);
    assert.equal(config.vip?.interfaces.length, 1);
    assert.equal(config.rfs?.async, 'none');
    for (const file of readdirSync(join(folderOf(app), 'bin'))) {
      if (file.endsWith('.py')) continue;
      execFileSync('/bin/sh', ['-n', join(folderOf(app), 'bin', file)]);
    }
  });

  test(`${app.name} serves, through all it may meet`, { skip }, async (t) => {
    if (!existsSync(app.program)) return t.skip(`needs ${app.install}`);
    const dir = dataFolder(t);
    const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
    t.after(() => host.run('stop_prim', true));
    await host.run('prestart');
    assert.equal(isReady(host), false);
    await host.run('start_prim');
    assert.equal(isReady(host), true);
    app.write(host, 1);
    assert.deepEqual(app.read(host), [1]);

    // Starting again, as after a restart of the agent, keeps the same processes.
    const first = members(dir)[0];
    await host.run('start_prim');
    assert.equal(members(dir)[0], first);

    // A stop ends the application. Then it is repeated by force, as Holdfast does. Nothing is left
    // running in the folder.
    await host.run('stop_prim');
    assert.deepEqual(members(dir), []);
    await host.run('stop_prim', true);
    await host.run('stop_prim');
    assert.equal(isReady(host), false);

    // Suspended processes do not react to SIGTERM. A forced stop ends them, and no data is lost.
    await host.run('start_prim');
    app.write(host, 2);
    spawnSync('kill', ['-STOP', ...members(dir).map(String)]);
    await host.run('stop_prim', true);
    assert.deepEqual(members(dir), []);
    await host.run('start_prim');
    assert.deepEqual(app.read(host), [1, 2]);

    // A server that hangs does not get the time that a clean stop may take.
    if (app.name !== 'nginx_sqlite') {
      spawnSync('kill', ['-STOP', ...members(dir).map(String)]);
      const { log } = await runScript(host.scriptRun('stop_prim'));
      assert.match(readFileSync(log ?? '', 'utf8'), /has not ended within 5 s/);
      await host.run('stop_prim', true);
      assert.deepEqual(members(dir), []);
      await host.run('start_prim');
      assert.deepEqual(app.read(host), [1, 2]);
    }

    // Replication has failed: the folder is not mounted any more, but processes still work in it.
    const former = members(dir);
    assert.notEqual(former.length, 0);
    renameSync(join(dir, 'data'), join(dir, 'elsewhere'));
    assert.deepEqual(members(dir), []);
    await host.run('stop_prim', true);
    for (const pid of former) assert.equal(startTicks(pid), null);
    renameSync(join(dir, 'elsewhere'), join(dir, 'data'));
    await host.run('start_prim');
    assert.deepEqual(app.read(host), [1, 2]);

    // The folder is empty but used to contain data, so the script must not create new data in place
    // of the missing one.
    await host.run('stop_prim', true);
    renameSync(join(dir, 'data'), join(dir, '..', `${host.netns}-away`));
    t.after(() => rmSync(join(dir, '..', `${host.netns}-away`), { recursive: true, force: true }));
    assert.match(await whyNot(host), /is empty, although this mirror has run before/);
    writeFileSync(join(dir, 'other'), '');
    assert.match(await whyNot(host), /is not empty/);
    assert.equal(existsSync(join(dir, 'data')), false);

    // A link to itself stands for any folder that cannot be read, such as a dead mount.
    rmSync(dir, { recursive: true });
    symlinkSync(dir, dir);
    try {
      assert.match(await whyNot(host), /cannot be read .*Too many levels of symbolic links/);
    } finally {
      rmSync(dir);
      mkdirSync(dir);
    }
  });

  test(`${app.name} is taken over with all that was acknowledged`, {
    skip: lacks('namespaces'),
  }, async (t) => {
    if (!existsSync(app.program)) return t.skip(`needs ${app.install}`);
    const [here, there] = [dataFolder(t), dataFolder(t)];
    const one = await Host.create(t, app.name, folderOf(app), varsOf(t, app, here));
    t.after(() => one.run('stop_prim', true));
    await one.run('start_prim');
    for (const value of [1, 2, 3]) app.write(one, value);
    cutPower(here);
    execFileSync('cp', ['-a', `${here}/.`, there]);
    // The process id belongs to a living process on this server.
    if (app.pidFile !== null) {
      const file = join(there, app.pidFile);
      const text = readFileSync(file, 'utf8').replace(/^\d+/, String(process.pid));
      writeFileSync(file, text.replaceAll(here, there));
    }
    const two = await Host.create(t, app.name, folderOf(app), varsOf(t, app, there));
    t.after(() => two.run('stop_prim', true));
    await two.run('prestart');
    // The folder has the right owner, but the files in it do not.
    execFileSync('find', [there, '-type', 'f', '-exec', 'chown', '4711', '{}', '+']);
    await two.run('start_prim');
    assert.equal(two.exec('find', [there, '-uid', '4711']), '');
    assert.deepEqual(app.read(two), [1, 2, 3]);
    app.write(two, 4);
    await two.run('stop_prim');
    await two.run('stop_prim', true);
    assert.deepEqual(members(there), []);

    // The user has another number on the other server, and also has files beside the data.
    mkdirSync(join(there, 'archive'));
    execFileSync('chown', ['-R', '4711', there]);
    await two.run('start_prim');
    assert.equal(two.exec('find', [there, '-uid', '4711']), '');
    assert.deepEqual(app.read(two), [1, 2, 3, 4]);
  });

  test(`${app.name} creates no database on a server that takes over`, { skip }, async (t) => {
    if (!existsSync(app.program)) return t.skip(`needs ${app.install}`);
    const dir = dataFolder(t);
    const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
    const forget = (): void => rmSync(join(host.dirs.userVar, 'had-data'));
    assert.match(await whyNot(host, 'failover'), /Mount or restore its data\.\n$/);
    mkdirSync(join(dir, 'data'));
    assert.match(await whyNot(host, 'stopstart'), /has run before/);
    forget();
    // A manual mirror takes over with an ordinary start.
    await host.run('start_second');
    assert.match(await whyNot(host), /has run before/);
    forget();
    writeFileSync(join(dir, 'data/backup.sql'), '');
    assert.match(await whyNot(host), /is not empty/);
    assert.deepEqual(readdirSync(join(dir, 'data')), ['backup.sql']);
    rmSync(join(dir, 'data/backup.sql'));
    await host.run('start_prim');
    app.write(host, 1);
  });
}

for (const app of apps.filter(({ name }) => name === 'redis' || name === 'mariadb')) {
  test(`${app.name} does not take a server with other data for its own`, { skip }, async (t) => {
    if (!existsSync(app.program)) return t.skip(`needs ${app.install}`);
    const [dir, other] = [dataFolder(t), dataFolder(t)];
    const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
    await host.run('start_prim');
    // From here on, nothing connects the running server with the module.
    renameSync(join(dir, 'data'), join(other, 'data'));
    try {
      rmSync(join(host.dirs.userVar, 'noted'));
      execFileSync('cp', ['-a', join(other, 'data'), dir]);
      assert.match(await whyNot(host, 'failover'), /Another \w+ answers/);
    } finally {
      cutPower(other);
    }
    await host.run('start_prim');
  });
}

test('redis replaces a server that somebody else has started on its data', { skip }, async (t) => {
  const app = apps.find(({ name }) => name === 'redis');
  if (app === undefined || !existsSync(app.program)) return t.skip('needs redis-server');
  const dir = dataFolder(t);
  const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
  await host.run('start_prim');
  app.write(host, 1);
  await host.run('stop_prim');
  const start = `redis-server --dir ${dir}/data --requirepass secret --daemonize yes --pidfile ${dir}/pid`;
  host.exec('sh', ['-c', start]);
  await eventually(() => isReady(host), 'the other Redis to answer');
  await host.run('start_prim');
  assert.deepEqual(app.read(host), [1]);
});

test('postgresql mends or refuses a database that was copied badly', { skip }, async (t) => {
  const app = apps.find(({ name }) => name === 'postgresql');
  if (app === undefined || !existsSync(app.program)) return t.skip('needs postgresql');
  const [dir, outside] = [dataFolder(t), dataFolder(t)];
  const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
  const sh = (script: string) => execFileSync('sh', ['-ec', script], { cwd: join(dir, 'data') });
  await host.run('start_prim');
  app.write(host, 1);
  await host.run('stop_prim');
  rmSync(join(host.dirs.userVar, 'had-data'));
  sh(`mv pg_wal ${outside}; ln -s ${outside}/pg_wal .`);
  assert.match(await whyNot(host), /pg_wal, which is not replicated/);
  sh(`mv ${outside}/pg_wal postgresql.conf ..; ln -sfn ../pg_wal .`);
  assert.match(await whyNot(host), /postgresql.conf is missing/);
  sh('mv ../postgresql.conf .; chmod 755 .; chown 4711 base/1/PG_VERSION ../pg_wal/0*');
  await host.run('start_prim');
  app.write(host, 2);
  assert.deepEqual(app.read(host), [1, 2]);
});

test('mariadb refuses a database that was copied badly', { skip }, async (t) => {
  const app = apps.find(({ name }) => name === 'mariadb');
  if (app === undefined || !existsSync(app.program)) return t.skip('needs mariadb-server');
  const dir = dataFolder(t);
  const host = await Host.create(t, app.name, folderOf(app), varsOf(t, app, dir));
  mkdirSync(join(dir, 'data'));
  writeFileSync(join(dir, 'data/ibdata1'), 'tables');
  assert.match(await whyNot(host), /Put the complete database/);
  assert.deepEqual(readdirSync(join(dir, 'data')), ['ibdata1']);
});
