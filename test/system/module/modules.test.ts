import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { moduleDirs } from '../../../src/module/name.ts';
import { installPackage, packageFolder, readUserconfig } from '../../../src/module/package.ts';
import { startTicks } from '../../../src/module/process.ts';
import { runScript, type ScriptName } from '../../../src/module/scripts.ts';
import { eventually, scriptRun, temporaryPaths } from '../../support/module/helpers.ts';
import { byHand, configOf, decided, Host, repository } from '../../support/module/host.ts';
import { lacks } from '../../support/privileges.ts';

/*
 * Tests the ready-made modules with the real applications, each in its own network namespace. The
 * scripts run there because they are started with `ip netns exec`.
 */

const modules = {
  nginx_farm: join(repository, 'modules/nginx_farm'),
  farm: join(repository, 'modules/farm'),
  echo_farm: join(repository, 'test/fixtures/modules/echo_farm'),
};
const mirrors = {
  mirror: join(repository, 'modules/mirror'),
  lab_mirror: join(repository, 'test/fixtures/modules/lab_mirror'),
};

for (const [name, folder] of Object.entries(modules)) {
  test(`${name} is a whole module: it can be packaged, and its configuration is valid`, async (t) => {
    const paths = temporaryPaths(t);
    await installPackage(paths, name, await packageFolder(name, folder), false);
    const config = configOf(name, await readUserconfig(paths, name));
    assert.equal(config.service.mode, 'farm');
    assert.ok(config.ready !== null);
    const bin = moduleDirs(paths, name).bin;
    for (const script of readdirSync(bin)) {
      const first = readFileSync(join(bin, script), 'utf8').split('\n')[0];
      if (first === '#!/bin/sh') assert.equal(sh(['-n', join(bin, script)]), '', script);
    }
    for (const script of ['start_both', 'stop_both']) assert.ok(existsSync(join(bin, script)));
  });
}

for (const [name, folder] of Object.entries(mirrors)) {
  test(`${name} is a whole module: it can be packaged, and its configuration is valid`, async (t) => {
    const paths = temporaryPaths(t);
    await installPackage(paths, name, await packageFolder(name, folder), false);
    const xml = (await readUserconfig(paths, name)).replaceAll('net1', 'lan1');
    const config = configOf(name, xml, [], decided);
    // Without an arbiter, the warnings say that the mirror is a manual one and therefore has no
    // virtual IP.
    const warnings = ['HF-CONFIG-060', ...(config.vip === null ? [] : ['HF-CONFIG-067'])];
    configOf(name, xml, warnings, byHand);
    assert.equal(config.service.mode, 'mirror');
    assert.equal(config.rfs?.directories.length, 1);
    const bin = moduleDirs(paths, name).bin;
    for (const script of readdirSync(bin)) assert.equal(sh(['-n', join(bin, script)]), '', script);
    for (const script of ['start_prim', 'stop_prim']) assert.ok(existsSync(join(bin, script)));
  });
}

test('nginx_farm serves with the name of its server, through all it may meet', {
  skip: lacks('namespaces'),
}, async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx (apt install nginx-light)');
  const host = await Host.create(t, 'nginx_farm', modules.nginx_farm);
  const { dirs } = host;
  const vip = host.vars['VIP'] ?? '';
  host.exec('ip', ['address', 'add', `${vip}/32`, 'dev', 'lo']);
  const get = (path = '/'): string =>
    host.exec('curl', ['-sS', '-i', '--max-time', '5', `http://${vip}:80${path}`]);
  const master = (): number => Number(readFileSync(join(dirs.userVar, 'nginx.pid'), 'utf8'));

  await host.run('prestart');
  await host.run('start_both');
  const page = get();
  assert.match(page, /^HTTP\/1.1 200/);
  assert.match(page, /X-Holdfast-Node: node1\r\n/);
  assert.match(page, /served by node1/);
  assert.match(get('/holdfast-ready'), /^HTTP\/1.1 204/);

  // Starting again, as after a restart of the agent, keeps the same process.
  const first = master();
  await host.run('start_both');
  assert.equal(master(), first);

  // A stop ends the application, and can be repeated without an error. Holdfast always stops twice.
  await host.run('stop_both');
  await host.run('stop_both', true);
  assert.equal(startTicks(first), null);
  assert.throws(get, /Failed to connect|Connection refused/);
  await host.run('stop_both');

  // The master process is killed, and its workers continue to serve and occupy the port. The module
  // must still be able to start.
  await host.run('start_both');
  const second = master();
  await eventually(() => group(second).length === 3, 'two workers');
  process.kill(second, 'SIGKILL');
  await eventually(() => startTicks(second) === null, 'master is gone');
  assert.match(get(), /^HTTP\/1.1 200/);
  assert.equal(group(second).length, 2);
  await host.run('start_both');
  assert.notEqual(master(), second);
  assert.deepEqual(group(second), []);
  assert.match(get(), /^HTTP\/1.1 200/);

  // Suspended processes do not react to SIGTERM. A forced stop ends them.
  process.kill(master(), 'SIGSTOP');
  await host.run('stop_both', true);
  assert.throws(get, /Failed to connect|Connection refused/);

  // An old pid file contains the id of an unrelated process.
  writeFileSync(join(dirs.userVar, 'nginx.pid'), `${process.pid}\n`);
  await host.run('stop_both');
  await host.run('stop_both', true);
  await host.run('start_both');
  assert.match(get(), /^HTTP\/1.1 200/);
  await host.run('stop_both', true);
});

test('two nginx_farm modules on one port serve the clients of their own virtual IP only', {
  skip: lacks('namespaces'),
}, async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx (apt install nginx-light)');
  const sites = { '10.7.0.100': 'shop', '10.7.0.101': 'wiki', 'fd07::102': 'blog' };
  const hosts: Host[] = [];
  for (const [VIP, site] of Object.entries(sites)) {
    const one = await Host.create(t, 'nginx_farm', modules.nginx_farm, { VIP }, hosts[0]);
    hosts.push(one);
    const file = join(one.dirs.conf, 'nginx.conf');
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll('served by', `${site} by`));
  }
  const [host] = hosts as [Host];
  // All modules start at the same time, before the addresses exist, as after a power cut if the
  // switch starts last.
  await Promise.all(hosts.map((one) => one.run('start_both')));
  for (const family of ['ipv4', 'ipv6']) {
    assert.equal(host.exec('cat', [`/proc/sys/net/${family}/ip_nonlocal_bind`]), '0\n');
  }
  for (const [vip, site] of Object.entries(sites)) {
    host.exec('ip', ['address', 'add', vip, 'dev', 'lo']);
    const url = `http://${vip.includes(':') ? `[${vip}]` : vip}/`;
    for (let times = 0; times < 10; times++) {
      assert.match(host.exec('curl', ['-sS', '--max-time', '5', url]), new RegExp(`${site} by`));
    }
  }
});

test('nginx_farm with a configuration of an older version listens on all addresses', {
  skip: lacks('namespaces'),
}, async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx (apt install nginx-light)');
  const host = await Host.create(t, 'nginx_farm', modules.nginx_farm, { VIP: '' });
  await host.run('start_both');
  for (const at of ['127.0.0.1', '[::1]']) {
    assert.match(host.exec('curl', ['-sS', '--max-time', '5', `http://${at}/`]), /served by node1/);
  }
});

test('nginx_farm says why it did not start', { skip: lacks('namespaces') }, async (t) => {
  if (!existsSync('/usr/sbin/nginx')) return t.skip('needs nginx (apt install nginx-light)');
  const host = await Host.create(t, 'nginx_farm', modules.nginx_farm);
  rmSync(join(host.dirs.conf, 'nginx.conf'));
  writeFileSync(join(host.dirs.conf, 'nginx.conf'), 'pid @VAR@/nginx.pid;\nnonsense;\n');
  const result = await runScript(host.scriptRun('start_both'));
  assert.equal(result.exit, 1);
  assert.match(
    readFileSync(result.log ?? '', 'utf8'),
    /unknown directive "nonsense".*nginx.conf:2/,
  );
});

test('farm starts and stops systemd services in order', async (t) => {
  const paths = temporaryPaths(t);
  await installPackage(paths, 'app', await packageFolder('app', modules.farm), false);
  // A substitute for systemctl that records its commands. "db" has no process of its own and
  // stands for db@main, as on Debian.
  const dirs = moduleDirs(paths, 'app');
  const notes = join(dirs.bin, 'notes');
  const systemctl = `#!/bin/sh
case $* in
  show*Type*db) echo oneshot ;;
  show*ConsistsOf*db) echo db@main ;;
  show* | is-system-running) ;;
  is-failed*) [ -e ${notes}.failed ] && [ "$3" = db@main ] ;;
  reset-failed*) ;;
  *) echo "$*" >>${notes} ;;
esac\n`;
  writeFileSync(join(dirs.bin, 'systemctl'), systemctl, { mode: 0o755 });
  const run = (script: ScriptName, force = false, status = 0): void => {
    const args = force ? ['force', 'UP', 'STOP', 'stop'] : ['UP', 'STOP', 'stop'];
    const env = { PATH: `${dirs.bin}:/usr/bin:/bin`, SERVICES: 'db web', SAFEUSERBIN: dirs.bin };
    assert.equal(spawnSync(join(dirs.bin, script), args, { env, encoding: 'utf8' }).status, status);
  };
  run('start_both');
  run('stop_both');
  assert.deepEqual(readFileSync(notes, 'utf8').trim().split('\n'), [
    'start db',
    'start web',
    'stop web',
    'stop db',
    'stop db@main',
  ]);
  rmSync(notes);
  run('stop_both', true);
  assert.deepEqual(readFileSync(notes, 'utf8').trim().split('\n'), [
    'stop --no-block web',
    'kill --signal=KILL web',
    'stop web',
    'stop --no-block db',
    'kill --signal=KILL db',
    'kill --signal=KILL db@main',
    'stop db',
    'stop db@main',
  ]);
  rmSync(notes);
  run('prestart');
  // Services that the system started at boot get a normal stop command before they are killed.
  assert.match(
    readFileSync(notes, 'utf8'),
    /^stop web\nstop db\nstop db@main\nstop --no-block web\n/,
  );
  writeFileSync(`${notes}.failed`, '');
  run('start_both', false, 1);
});

test('the echo application answers over TCP and UDP, from the address that was asked', {
  skip: lacks('namespaces'),
}, async (t) => {
  const host = await Host.create(t, 'echo_farm', modules.echo_farm);
  await host.run('prestart');
  await host.run('start_both');
  for (const address of ['10.77.0.100/32', 'fd77::100/128']) {
    host.exec('ip', ['address', 'add', address, 'dev', 'lo']);
  }
  const client = `
import socket, sys
for family, vip in ((socket.AF_INET, '10.77.0.100'), (socket.AF_INET6, 'fd77::100')):
  for port in (7000, 7001):
    u = socket.socket(family, socket.SOCK_DGRAM); u.settimeout(5); u.connect((vip, port))
    u.send(b'ping'); print(u.recv(100).decode())
    c = socket.create_connection((vip, port), 5); f = c.makefile('rw')
    f.write('a\\nb\\n'); f.flush(); print(f.readline().strip(), f.readline().strip(), f.readline().strip())`;
  const lines = host.exec('python3', ['-c', client]).trim().split('\n');
  assert.deepEqual(lines, Array(4).fill(['node1 ping', 'node1 node1 a node1 b']).flat());
  const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  const pid = Number(readFileSync(join(host.dirs.userVar, `echo.${boot}.pid`), 'utf8'));
  await host.run('start_both');
  assert.notEqual(startTicks(pid), null);
  await host.run('stop_both');
  await host.run('stop_both', true);
  assert.equal(startTicks(pid), null);
});

/** Returns the members of a process group that are not zombies. */
function group(pgid: number): string[] {
  const { stdout } = spawnSync('ps', ['-eo', 'pgid=,stat=,pid='], { encoding: 'utf8' });
  return stdout
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .filter(([id, stat]) => Number(id) === pgid && !(stat ?? '').startsWith('Z'))
    .map(([, , pid]) => pid ?? '');
}

test('farm: an application without systemd ends in order, and a stranger with its number lives', async (t) => {
  const paths = temporaryPaths(t);
  await installPackage(paths, 'web', await packageFolder('web', modules.farm), false);
  const dirs = moduleDirs(paths, 'web');
  const note = join(dirs.userVar, 'ended-in-order');
  const app = join(dirs.bin, 'app');
  writeFileSync(
    app,
    `#!/bin/bash\ntrap 'sleep 0.5; echo yes >${note}; exit' TERM\n: >${note}\nwhile :; do sleep 0.1; done\n`,
    { mode: 0o755 },
  );
  // The template's lines for this case, with the comment marks removed as it says.
  for (const script of ['start_both', 'stop_both']) {
    const file = join(dirs.bin, script);
    const [head = '', lines = ''] = readFileSync(file, 'utf8').split(
      /(?=# An application without)/,
    );
    const used = lines.replace(/^# {3}/gm, '').replace(/setsid \/opt.*/, `setsid ${app} &`);
    writeFileSync(file, head + used);
  }
  const run = async (script: ScriptName, force = false): Promise<void> => {
    const { exit } = await runScript(scriptRun(paths, { script, force }));
    assert.equal(exit, 0, script);
  };
  const pidFile = join(dirs.userVar, 'app.pid');
  await run('start_both');
  const pid = Number(readFileSync(pidFile, 'utf8'));
  assert.notEqual(startTicks(pid), null);
  // The application creates the empty file once it handles the signal.
  await eventually(() => existsSync(note), 'the handler is set');
  await run('stop_both');
  assert.equal(readFileSync(note, 'utf8'), 'yes\n');
  assert.equal(startTicks(pid), null);

  const stranger = spawn('sleep', ['60']);
  t.after(() => stranger.kill());
  writeFileSync(pidFile, `${stranger.pid}\n`);
  await run('prestart');
  assert.equal(stranger.exitCode ?? stranger.signalCode, null);

  await run('start_both');
  const hung = Number(readFileSync(pidFile, 'utf8'));
  process.kill(hung, 'SIGSTOP');
  await run('stop_both', true);
  assert.equal(startTicks(hung), null);
});

function sh(args: readonly string[]): string {
  return execFileSync('/bin/sh', args, { encoding: 'utf8', stdio: 'pipe' });
}
