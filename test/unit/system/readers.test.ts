/** Tests the readers of units and sockets. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { test } from 'node:test';
import { withModules } from '../../../src/machine/discovery.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';
import { hasConnections, listeningSockets, socketInodes } from '../../../src/system/sockets.ts';
import { readUnits } from '../../../src/system/units.ts';

test('units are not read from a failed, empty, partial or late answer', async () => {
  const read = (script: string, timeoutMs = 60_000) =>
    readUnits(['a', 'b'], { command: ['sh', '-c', script], properties: [], timeoutMs });
  const both = 'echo Id=a; echo; echo Id=b';
  assert.equal((await read(both))[1]?.id, 'b');
  for (const script of [`${both}; false`, 'true', 'echo Id=a'])
    await assert.rejects(read(script), { code: 'HF-AGENT-110' });
  await assert.rejects(read('exec sleep 60', 1), { isCutShort: true });
});

test('commas separate the units in SERVICES, and a dot does not end a name', () => {
  const user = { vars: { SERVICES: 'a,php8.2-fpm, b.service' } };
  const config = { name: 'web', checks: [], errd: null, user } as unknown as ModuleConfig;
  const services = ['a', 'php8.2-fpm', 'b', 'c'].map((name) => ({
    ...{ unit: `${name}.service`, aliases: [], description: '', main: { pid: 9, name } },
    ...{ processes: [], ports: [], memoryBytes: 0 },
  }));
  const modules = withModules(services, [config]).map(({ module }) => module);
  assert.deepEqual(modules, ['web', 'web', 'web', null]);
});

test('every listener is found with its process, and a connection is none', async (t) => {
  const servers = Array.from({ length: 60 }, () => createServer().listen(0, '127.0.0.1'));
  t.after(() => servers.forEach((server) => server.close()));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  const [port = 0] = ports;
  assert.equal(await hasConnections(port, 1), false);
  const client = connect(port, '127.0.0.1');
  t.after(() => client.destroy());
  await Promise.race(servers.map((server) => once(server, 'connection')));
  const inodes = socketInodes(process.pid);
  const own = (await listeningSockets()).filter(({ inode }) => inodes.includes(inode));
  assert.deepEqual(new Set(own.map((one) => one.port)), new Set(ports));
  await assert.rejects(listeningSockets(['tcp'], '/no-such-root'));
});
