/** Tests `<greeting>` with real databases. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { lineOf } from '../../support/module/helpers.ts';
import { addr, crowd, folder, freePort, greets, started } from '../../support/checkers/servers.ts';

test('greeting: postgresql, without a trace in its log', async (t) => {
  const versions = '/usr/lib/postgresql';
  const version = existsSync(versions) ? readdirSync(versions).at(-1) : undefined;
  if (version === undefined) return t.skip('needs postgresql');
  const bin = join(versions, version, 'bin');
  const dir = folder(t, 'postgres');
  const as = ['--reuid=postgres', '--regid=postgres', '--init-groups'];
  const data = join(dir, 'data');
  execFileSync('setpriv', [...as, join(bin, 'initdb'), '--no-sync', '-A', 'trust', '-D', data], {
    stdio: 'ignore',
    cwd: dir,
  });
  const port = await freePort();
  const log = join(dir, 'log');
  const set = Object.entries({
    listen_addresses: addr,
    port,
    unix_socket_directories: dir,
    logging_collector: 'on',
    log_directory: dir,
    log_filename: 'log',
  }).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  await started(t, ['setpriv', ...as, join(bin, 'postgres'), '-D', data, ...set], port);
  // It accepts connections before it lets anyone in.
  for (let tries = 0; tries < 500; tries++) {
    if ((await greets('postgresql', port).catch(String)) === null) break;
    await delay(20);
  }
  assert.equal(await greets('postgresql', port), null);
  await delay(200);
  assert.doesNotMatch(lineOf(log) ?? '', /ERROR|FATAL:(?!.*starting up)|could not/);
});

test('greeting: mysql, which does not count the checks as broken connections, and is busy at its limit', async (t) => {
  if (!existsSync('/usr/sbin/mariadbd')) return t.skip('needs mariadb-server');
  const dir = folder(t);
  const data = `--datadir=${join(dir, 'data')}`;
  const fast = ['--no-defaults', '--user=root', '--innodb-log-file-size=4M'];
  execFileSync('mariadb-install-db', [...fast, data, '--skip-test-db'], { stdio: 'ignore' });
  const port = await freePort();
  const own = [`--port=${port}`, `--bind-address=${addr}`, `--socket=${join(dir, 'socket')}`];
  await started(t, ['/usr/sbin/mariadbd', ...fast, data, ...own, '--max-connections=10'], port);
  for (let n = 0; n < 5; n++) assert.equal(await greets('mysql', port), null);
  const sql = "SHOW GLOBAL STATUS LIKE 'Aborted_clients'";
  const count = execFileSync('mariadb', ['--no-defaults', own[2] ?? '', '-Ne', sql], {
    encoding: 'utf8',
  });
  assert.equal(count.trim(), 'Aborted_clients\t0');
  await crowd(t, port, 15);
  await assert.rejects(greets('mysql', port), { kind: 'busy', message: /"Too many connections"/ });
});
