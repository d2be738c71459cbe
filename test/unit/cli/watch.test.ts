/** Tests how `holdfast watch` understands names and chooses checks. The lab has the whole command. */
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { createServer as createTcp, type AddressInfo, type Server } from 'node:net';
import { test, type TestContext } from 'node:test';
import { chooseService } from '../../../src/agent/watch/choose-service.ts';
import { choosePortChecks } from '../../../src/agent/watch/port-checks.ts';
import {
  moduleName,
  moduleXml,
  type PortCheck,
} from '../../../src/agent/templates/service-module.ts';
import type { RunningService } from '../../../src/contract/agent.ts';
import { withModules } from '../../../src/machine/discovery.ts';
import { configOf } from '../../support/module/host.ts';
import { cli, FakeNode, moduleStatus } from '../../support/cli/fake.ts';

function service(unit: string | null, program: string, change: Partial<RunningService> = {}) {
  const main = { pid: 10, name: program };
  return {
    ...{ unit, main, aliases: [], description: `the ${program}`, processes: [main], ports: [] },
    ...{ memoryBytes: 1024, module: null },
    ...change,
  } satisfies RunningService;
}

const running = [
  service('nginx.service', 'nginx'),
  service('mariadb.service', 'mariadbd', { aliases: ['mysql.service'] }),
  service('postgresql@15-main.service', 'postgres'),
  service('redis-server.service', 'redis-server'),
  service('php8.2-fpm.service', 'php-fpm8.2'),
  service('app-a.service', 'node'),
  service('app-b.service', 'node'),
  service(null, 'handmade'),
];

test('a service is found by its unit, an alias, a template or a process, in any case', () => {
  const unit = (name: string) => chooseService(running, name).unit;
  for (const name of ['nginx', 'nginx.service', 'NGINX', ' Nginx.Service ']) {
    assert.equal(unit(name), 'nginx.service');
  }
  assert.equal(unit('mysql'), 'mariadb.service');
  assert.equal(unit('mariadbd'), 'mariadb.service');
  assert.equal(unit('redis'), 'redis-server.service');
  assert.equal(unit('postgresql'), 'postgresql@15-main.service');
  assert.throws(() => unit('ngnix'), /ngnix does not run.*did you mean nginx\?/);
  assert.throws(() => unit('fpm'), /did you mean php8.2-fpm/);
  assert.throws(() => unit('xyz'), /xyz does not run on this server$/);
  assert.throws(() => unit('node'), /several services: app-a, app-b/);
  assert.throws(() => unit('handmade'), /not as a systemd service/);
});

test('the module has a valid name that is free', () => {
  assert.equal(moduleName('nginx.service', []), 'nginx');
  assert.equal(moduleName('nginx.service', ['nginx', 'nginx-2']), 'nginx-3');
  assert.equal(moduleName('postgresql@15-main.service', []), 'postgresql-15-main');
  assert.equal(moduleName('a\\x2db.service', []), 'a-b');
  assert.equal(moduleName('postfix@-.service', []), 'postfix');
  const long = `${'x'.repeat(40)}.service`;
  assert.equal(moduleName(long, ['x'.repeat(32)]), `${'x'.repeat(30)}-2`);
});

test('its configuration is valid, and watches the unit', () => {
  const checks: readonly PortCheck[] = [
    { kind: 'tcp', port: 7, addr: '::1' },
    { kind: 'greeting', port: 25, addr: null, protocol: 'smtp' },
    { kind: 'http', port: 443, addr: null, path: '/a?b&c', tls: true, status: '200-499' },
  ];
  const config = configOf('web', moduleXml('web@a.service', checks));
  assert.deepEqual(config.checks.map(({ kind, action }) => `${kind} ${action}`).toSorted(), [
    'greeting restart',
    'http restart',
    'tcp restart',
    'unit restart',
  ]);
  const [found] = withModules([service('web@a.service', 'web')], [config]);
  assert.equal(found?.module, 'web');
});

test('paths and the names of units stay the text that they were', () => {
  for (const path of ['/caf%C3%A9', '/%PATH%', '/100%%', '/a?b&c']) {
    const check = { kind: 'http', port: 80, addr: null, path, tls: false, status: null } as const;
    const { checks } = configOf('web', moduleXml('a---b.service', [check]));
    assert.equal(checks.find((one) => one.kind === 'http')?.path, path);
  }
});

async function listening(t: TestContext, server: Server): Promise<number> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.after(() => server.close());
  return (server.address() as AddressInfo).port;
}

test('a port gets the best check that succeeds at present', async (t) => {
  const web = createServer((request, response) => {
    response.statusCode = request.url === '/health' ? 200 : request.url === '/' ? 404 : 500;
    response.end();
  });
  const mail = createTcp(
    (socket) => void socket.on('error', () => undefined).write('220 mail\r\n'),
  );
  const [http, smtp] = [await listening(t, web), await listening(t, mail)];
  const of = async (program: string, port: number, wishes = {}) => {
    const ports = [{ protocol: 'tcp', port, addrs: ['127.0.0.1'] }] as const;
    const one = { ...service('x.service', program, { ports }), unit: 'x.service' };
    const all = { ports: [port], http: null, greeting: null, ...wishes };
    const [check] = await choosePortChecks(one, all);
    return check;
  };
  const place = { addr: null, port: http };
  const page = { ...place, kind: 'http', tls: false };
  assert.deepEqual(await of('nginx', http), { ...page, path: '/', status: '200-499' });
  const health = { http: '/health' };
  assert.deepEqual(await of('x', http, health), { ...page, path: '/health', status: null });
  assert.deepEqual(await of('x', http), { ...place, kind: 'tcp' });
  // It is named like a database and does not speak its protocol.
  assert.deepEqual(await of('postgres', http), { ...place, kind: 'tcp' });
  await assert.rejects(of('x', http, { http: '/broken' }), /would lead to a restart.*answers 500/);
  const greeting = { kind: 'greeting', addr: null, port: smtp, protocol: 'smtp' };
  assert.deepEqual(await of('x', smtp, { greeting: 'smtp' }), greeting);
  await assert.rejects(of('x', http, { ports: [1] }), /does not listen on TCP port 1, only on/);
});

test('a service that does not run because its module is stopped is known', async () => {
  const node = new FakeNode('n1');
  node.modulesHere = [moduleStatus({ name: 'nginx', state: 'STOP', readiness: 'NotReady' })];
  const dry = await cli(node, ['watch', 'NGINX.service', '--dry-run']);
  assert.equal(dry.out, 'nginx is watched already, by the module nginx\n');
  assert.match((await cli(node, ['watch', 'other'])).err, /other does not run on this server/);
});

test('without a name, the services are listed', async () => {
  const node = new FakeNode('n1');
  const ports = [
    { protocol: 'tcp', port: 80, addrs: ['0.0.0.0'] },
    { protocol: 'tcp', port: 81, addrs: ['127.0.0.1'] },
  ] as const;
  node.services = [
    service('nginx.service', 'nginx', { ports, module: 'web' }),
    ...running.slice(-1),
  ];
  const { out } = await cli(node, ['watch']);
  assert.match(out, /^SERVICE +PORTS .*\nnginx +80, \(81\) +1\.0 KiB +web +the nginx\nhandmade /);
  const json = await cli(node, ['watch', '--json']);
  assert.deepEqual(JSON.parse(json.out), node.services);
});

test('the protocol of a greeting is understood in any case', async () => {
  const node = new FakeNode('n1');
  assert.equal((await cli(node, ['watch', '--greeting', 'SMTP'])).code, 0);
  const { code, err } = await cli(node, ['watch', '--greeting', 'xyz']);
  assert.notEqual(code, 0);
  assert.match(err, /smtp, imap/);
});
