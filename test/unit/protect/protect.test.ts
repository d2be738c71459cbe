/** Tests the decisions of `protect` that need no servers, and how it moves files. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { listQuarantine } from '../../../src/agent/mirror/quarantine/quarantine.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import type { ProtectOrder, ProtectPlan } from '../../../src/contract/protect.ts';
import { belongsToServer } from '../../../src/protect/directories.ts';
import type { Application } from '../../../src/protect/discover.ts';
import { endingOf } from '../../../src/protect/ending.ts';
import type { ServerState } from '../../../src/protect/local-server.ts';
import { moduleXml } from '../../../src/protect/design.ts';
import { designOf, obstaclesOf, tidied } from '../../../src/protect/plan.ts';
import { bringBack, deleteCopy, quarantineName, setAside } from '../../../src/protect/set-aside.ts';

const nodes = ['a', 'b', 'c'].map((name, at) => `<node name="${name}" addr="10.0.0.${at + 1}"/>`);
const { config: cluster } = parseClusterConfig(
  `<cluster><lans><lan name="net">${nodes.join('')}</lan></lans><arbiter type="static" node="b"/></cluster>`,
);
assert.ok(cluster);

const dir = '/srv/"a" & <100%PATH%>';
const app: Application = {
  ...{ presets: [], everywhere: [], unshared: [], stopped: [], onDemand: [], users: [] },
  ...{ needed: [], compared: [], ignored: [], units: ['shop.service'], named: ['shop.service'] },
  ...{ hasUnknown: true, tenants: [] },
  mode: 'mirror',
  ack: 'strict',
  directories: [{ path: dir, given: dir, source: '--dir' }],
  ports: [{ protocol: 'tcp', port: 80, addrs: ['0.0.0.0'] }],
};
const design = (order: Partial<ProtectOrder>, found = app) =>
  designOf(
    found,
    tidied({ units: ['shop'], vips: ['10.0.0.9'], ...order }, cluster, 'a'),
    cluster,
    'a',
  );

test('a mirror in a larger cluster needs the names of its servers, and its paths stay text', () => {
  assert.throws(() => design({}), { code: 'HF-PROTECT-004' });
  assert.throws(() => design({ servers: ['b,c'] }), { code: 'HF-PROTECT-004' });
  const xml = moduleXml(design({ servers: [' C, a'], vips: ['10.0.0.9/24; [FD00::9]'] }));
  const { config, errors, warnings } = parseModuleConfig(xml, { name: 'shop', cluster });
  assert.deepEqual([...errors, ...warnings], []);
  assert.deepEqual(config?.servers, [0, 2]);
  assert.equal(config?.rfs?.directories[0]?.dir, dir);
  assert.match(xml, /"10.0.0.9"[^]*"fd00::9"/);
});

test('UDP replies are rewritten only where it helps, and if all servers can', () => {
  const ports = [53, 69, 514].map((port) => ({ protocol: 'udp', port, addrs: ['::'] }) as const);
  const mirror = design({ servers: ['b'] }, { ...app, ports });
  assert.match(moduleXml({ ...mirror, rewritesReplies: true }), /"UDP_REPLY_PORTS" value="53"/);
  assert.doesNotMatch(moduleXml(mirror), /UDP_REPLY_PORTS/);
});

test('wrong orders are refused', () => {
  const wrong = [
    { units: ['*'] },
    { units: ['--now'] },
    { vips: ['shop'] },
    { vips: [','] },
    { servers: ['d'] },
    { port: 81 },
    { farm: true, dirs: [dir] },
  ];
  for (const order of wrong)
    assert.throws(() => design({ servers: ['b'], ...order }), { code: 'HF-PROTECT-006' });
});

test("a missing arbiter, and a port on the server's own address, are obstacles", () => {
  const bound = design(
    { servers: ['b'] },
    { ...app, ports: [{ protocol: 'tcp', port: 80, addrs: ['10.0.0.1'] }] },
  );
  const codes = obstaclesOf(bound, { ...cluster, arbiter: null }).map(({ code }) => code);
  assert.deepEqual(codes, ['HF-PROTECT-005', 'HF-PROTECT-008']);
});

test('directories of the whole server are told from those of applications', () => {
  for (const path of [
    '/',
    '/etc',
    '/var',
    '/var/lib',
    '/var/lib/private',
    '/usr/bin',
    '/run/shop',
    '/etc/ssh',
  ])
    assert.ok(belongsToServer(path), path);
  for (const path of ['/etc/shop', '/var/lib/shop', '/var/mail', '/opt/shop', '/devices'])
    assert.ok(!belongsToServer(path), path);
});

test('the server with the newest data keeps the application', () => {
  const plan = { module: 'shop', mode: 'mirror', servers: ['a', 'b'] } as unknown as ProtectPlan;
  /** The first server in sync is the primary. */
  const state = (
    node: string,
    epoch: number,
    inSync: string[],
    isDone = true,
    copy = 'inSync',
  ): ServerState => ({
    node,
    notes: [],
    record: { id: '1', isDone, ending: null },
    status: {
      pair: { copy, record: { incarnation: 1, epoch, primary: inSync[0], inSync } },
    } as unknown as ModuleStatus,
  });
  const ending = (...states: ServerState[]) =>
    Object.values(endingOf({ id: '1', plan }, states)).join();
  assert.equal(ending(state('a', 2, ['a', 'b']), state('b', 3, ['b'])), 'b,stays');
  assert.equal(ending(state('a', 2, ['a', 'b'], false), state('b', 3, ['b'], false)), 'b,stays');
  assert.equal(ending(state('a', 3, ['a']), state('b', 2, ['b', 'a'])), 'a,quarantined');
  assert.equal(
    ending(state('a', 9, ['b'], false, 'none'), state('b', 9, ['b'], false, 'none')),
    'a,deleted',
  );
  assert.throws(() => ending(state('a', 2, ['a', 'b'])), { code: 'HF-PROTECT-032' });
  assert.throws(() => ending(state('a', 3, ['b'])), { code: 'HF-PROTECT-032' });
});

test('files with any names go to the quarantine, and return in the place of the copy', async (t) => {
  const real = mkdtempSync(join(tmpdir(), 'holdfast-aside-'));
  t.after(() => rmSync(real, { recursive: true }));
  for (const name of ['-f', '.a b', 'pid', '\xff\n'])
    writeFileSync(Buffer.from(`${real}/${name}`, 'latin1'), 'own');
  const names = readdirSync(real);
  const folder = quarantineName(0);
  await setAside(real, folder, ['pid']);
  assert.deepEqual(readdirSync(real), ['.holdfast-quarantine', 'pid']);
  const [listed] = await listQuarantine([{ directory: real, real }]);
  assert.deepEqual(listed?.files.map(({ path }) => path).sort(), ['%FF%0A', '-f', '.a%20b']);
  mkdirSync(join(real, '-f'));
  await deleteCopy(real, ['pid']);
  await bringBack(real, folder);
  await bringBack(real, folder);
  assert.deepEqual(readdirSync(real), names);
  assert.equal(readFileSync(join(real, '-f'), 'utf8'), 'own');
});
