/** Tests `holdfast watch` as a new user meets it: a server with systemd and nginx, and Holdfast just installed. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { WatchedService } from '../../../src/contract/answers/watched.ts';
import { exchange } from '../../../src/client/client.ts';
import { earlierVersions, userconfig } from '../../../src/agent/templates/history.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const program = [process.execPath, join(packageRoot, 'dist/programs/holdfast.js')];

async function eventually(look: () => Promise<boolean>, what: string): Promise<void> {
  const end = performance.now() + 60_000;
  while (!(await look())) {
    if (performance.now() > end) throw new Error(`did not happen: ${what}`);
    await delay(100);
  }
}

describe('holdfast watch', { skip: lacksForSystemd('nginx'), timeout: 360_000 }, () => {
  let server: SystemdHost;
  before(async () => {
    server = await SystemdHost.alone();
    const unit = readFileSync(join(packageRoot, 'packaging/holdfast.service'), 'utf8')
      .replaceAll('/opt/holdfast', packageRoot)
      .replaceAll('/usr/bin/node', process.execPath);
    server.writeFile('/etc/systemd/system/holdfast.service', unit);
    await server.exec(['systemctl', 'daemon-reload']);
    await server.exec(['systemctl', 'start', 'nginx']);
  });
  after(() => server?.down());

  const holdfast = (...args: string[]) =>
    server.exec([...program, ...args], { check: false, timeoutMs: 120_000 });
  const mainPid = () => server.property('nginx', 'MainPID');
  const kill = () =>
    server.exec(['systemctl', 'kill', '--kill-whom=all', '--signal=KILL', 'nginx']);
  const resource = async (name: string) => {
    const { stdout, code } = await holdfast('status', '-m', 'nginx', '--json');
    if (code !== 0) return null; // No agent is running at the moment.
    return (JSON.parse(stdout) as { resources: Record<string, string> }).resources[name];
  };

  test('an unknown name and a dry run change nothing', async () => {
    assert.match(
      (await holdfast('watch')).stdout,
      /^nginx +80 .* no +A high performance web server/m,
    );
    assert.match((await holdfast('watch', 'ngnix')).stderr, /did you mean nginx\?/);
    const dry = await holdfast('watch', 'nginx', '--dry-run');
    assert.match(dry.stdout, /<unit ident="nginx" name="nginx.service"[^]*<http ident="port80"/);
    assert.equal(server.exists('/etc/holdfast/cluster.xml'), false);
  });

  test('one command makes a watched service, without restarting it; a second one changes nothing', async () => {
    const pid = await mainPid();
    const { stdout, stderr, code } = await holdfast('watch', 'NGINX');
    assert.equal(code, 0, stderr);
    assert.match(stdout, /the only one of a new cluster[^]*nginx {2}UP \(Ready\)\nwatched: +nginx/);
    const again = await holdfast('watch', 'nginx.service');
    assert.match(again.stdout, /watched already, by the module nginx: nothing was changed/);
    assert.equal(await mainPid(), pid);
  });

  test('the stops and starts of a deployment script neither count nor race with a restart', async () => {
    await eventually(async () => (await resource('unit.nginx')) === 'up', 'nginx is watched');
    for (const pause of [0, 0.05, 0.1, 0.3, 2]) {
      const script = `systemctl stop nginx; sleep ${pause}; systemctl start nginx`;
      await server.exec(['sh', '-ec', script]);
      const pid = await mainPid();
      await delay(2500);
      assert.equal(await mainPid(), pid);
    }
    assert.doesNotMatch((await holdfast('events', '-m', 'nginx')).stdout, /Action |-> down/);
  });

  test('maintenance: nothing happens until it ends, whatever becomes of the agent', async () => {
    const off = await holdfast('checker', 'off', '-m', 'nginx', '--for', '2h', '--reason', 'disk');
    assert.match(off.stdout, /maintenance until .* \(disk\)/);
    await kill();
    await eventually(async () => (await resource('unit.nginx')) === 'down', 'the failure is shown');
    await server.exec(['systemctl', 'kill', '--kill-whom=all', '--signal=KILL', 'holdfast']);
    await eventually(async () => (await resource('unit.nginx')) === 'down', 'the next agent');
    assert.equal(await mainPid(), '0');
    await server.exec(['systemctl', 'enable', 'nginx']);
    await server.power();
    await server.boot();
    await kill();
    await eventually(async () => (await resource('unit.nginx')) === 'down', 'the next boot');
    assert.match((await holdfast('why', 'nginx')).stdout, /maintenance until .* \(disk\)/);
    assert.match((await holdfast('status')).stdout, /planned:\n.*nginx: maintenance until/);
    assert.equal(await mainPid(), '0');
    await holdfast('checker', 'on', '-m', 'nginx');
    await eventually(async () => (await mainPid()) !== '0', 'nginx is back');
  });

  test('a mistyped check restarts nothing, and an alert names it', async () => {
    await eventually(async () => (await resource('http.port80')) === 'up', 'nginx answers');
    const pid = await mainPid();
    const path = '/etc/holdfast/modules/nginx/conf/userconfig.xml';
    const xml = server.readFile(path);
    server.writeFile(path, xml.replace('name="nginx.service"', 'name="ngnix.service"'));
    assert.equal((await holdfast('config', 'nginx')).code, 0);
    await eventually(async () => (await resource('unit.nginx')) === 'down', 'the check fails');
    const { stdout } = await holdfast('status');
    assert.match(stdout, /no action follows from unit\.nginx \(systemd does not know this unit\)/);
    assert.equal(await mainPid(), pid);
    server.writeFile(path, xml);
    assert.equal((await holdfast('config', 'nginx')).code, 0);
    await eventually(async () => (await resource('unit.nginx')) === 'up', 'the check succeeds');
    assert.doesNotMatch((await holdfast('status')).stdout, /no action follows/);
    assert.equal(await mainPid(), pid);
  });

  test('a module of an earlier `watch` becomes the present one by `module update`, without a restart', async () => {
    const folder = '/etc/holdfast/modules/nginx';
    const { files = {} } =
      (await earlierVersions()).find(({ template }) => template === 'watch') ?? {};
    const service = /<service [^>]*>/;
    const xml = server
      .readFile(`${folder}/${userconfig}`)
      .replace(service, service.exec(files[userconfig] ?? '')?.[0] ?? '');
    await server.exec([
      'sh',
      '-ec',
      `cp -a ${folder} /run/present; mkdir -p /run/former/bin /run/former/conf`,
    ]);
    for (const [path, text] of Object.entries({ ...files, [userconfig]: xml }))
      server.writeFile(`/run/former/${path}`, text);
    const pid = await mainPid();
    assert.equal(
      (await holdfast('module', 'install', '/run/former', '-m', 'nginx', '--replace')).stderr,
      '',
    );
    await server.exec(['sh', '-ec', 'rm /var/lib/holdfast/modules/nginx/template.json*']);
    assert.match((await holdfast('status')).stdout, /an update is available for nginx/);
    assert.match(
      (await holdfast('module', 'update', 'nginx')).stdout,
      /^nginx was updated from the template watch/,
    );
    await server.exec(['diff', '-r', '/run/present', folder]);
    assert.doesNotMatch((await holdfast('status')).stdout, /an update is available/);
    await eventually(async () => (await resource('unit.nginx')) === 'up', 'the check succeeds');
    assert.equal(await mainPid(), pid);
  });

  test('unwatch leaves the service running', async () => {
    await eventually(async () => (await resource('unit.nginx')) === 'up', 'nginx runs');
    const pid = await mainPid();
    assert.match((await holdfast('unwatch', 'nginx')).stdout, /nginx is removed/);
    assert.equal(await mainPid(), pid);
    assert.match((await holdfast('status')).stdout, /no module is installed/);
  });

  test('a failed start leaves no module, and does not stop the service', async (t) => {
    const pid = await mainPid();
    const folder = '/etc/systemd/system/nginx.service.d';
    const change = (script: string) =>
      server.exec(['sh', '-ec', `${script}; systemctl daemon-reload`]);
    await change(`mkdir -p ${folder}; printf '[Unit]\\nRefuseManualStart=yes' >${folder}/no.conf`);
    t.after(() => change(`rm ${folder}/no.conf`));
    const call = {
      method: 'POST',
      path: '/api/v1/watch',
      json: { unit: 'nginx.service' },
    } as const;
    for (const order of [
      () => holdfast('watch', 'nginx').then(({ stderr }) => stderr),
      () => exchange({ socketPath: server.agentSocket }, call),
    ]) {
      assert.match(await order().then(String, String), /did not start on .*start_both/);
      assert.match((await holdfast('status')).stdout, /no module is installed/);
      assert.equal(await mainPid(), pid, 'the service must keep running');
    }
  });

  test('the API watches a service as the command does, without restarting it', async () => {
    const pid = await mainPid();
    const order = async (unit: string): Promise<WatchedService> => {
      const call = { method: 'POST', path: '/api/v1/watch', json: { unit } } as const;
      const answer = await exchange({ socketPath: server.agentSocket }, call);
      return JSON.parse(answer.toString()) as WatchedService;
    };
    await assert.rejects(order('ngnix.service'), { code: 'HF-CLI-030' });
    const { module, changed, checks } = await order('nginx.service');
    assert.deepEqual([module, changed, checks], ['nginx', true, ['port 80 (http)']]);
    await eventually(async () => (await resource('http.port80')) === 'up', 'nginx is watched');
    assert.equal((await order('nginx.service')).changed, false);
    assert.equal(await mainPid(), pid);
  });
});
