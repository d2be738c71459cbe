import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspectHealthPort } from '../../../src/agent/inspection/health-port.ts';
import { primaryTakesClients } from '../../../src/agent/policy/offers.ts';
import { Offers } from '../../../src/agent/offers/service.ts';
import { conflictsBetween } from '../../../src/config/conflicts.ts';
import { parseClusterConfig, parseModuleConfig } from '../../../src/config/index.ts';
import { type OfferReport, reportReader } from '../../../src/native/beat-offers.ts';

const lans = '<lans><lan name="net1"><node name="a" addr="192.0.2.1"/></lan></lans>';
const cluster = parseClusterConfig(`<cluster>${lans}</cluster>`, {}).config ?? assert.fail();
const parse = (inner: string, name = 'web') =>
  parseModuleConfig(`<safe><service mode="light">${inner}</service></safe>`, {
    name,
    cluster,
  });

const moduleOf = (attributes = '', name = 'web') =>
  parse(`<balancer port="9010" ${attributes}/>`, name).config ?? assert.fail('it is refused');

test('a primary takes clients only once its application answers and its address is open', () => {
  assert.equal(primaryTakesClients({ phase: 'primGate' }, null), false, 'too early');
  assert.equal(primaryTakesClients({ phase: 'prim' }, { open: false }), false);
  assert.equal(primaryTakesClients({ phase: 'prim' }, { open: true }), true);
});

test('beside an old holdfastd, a module with offers has an alert until it stops', async (t) => {
  const intake = () => ({ takesClients: false, leaseSlot: null });
  const module = { config: moduleOf(), stopped: false, intake };
  const alerts: string[] = [];
  const fails: unknown[] = [];
  const offers = new Offers({
    fitness: { judge: (failsOf) => void fails.push(failsOf('web')) },
    beat: {},
    modules: () => [['web', module]],
    module: () => module,
    leaseHeld: () => true,
    alert: (id, on, _severity, text) => void alerts.push(`${id} ${on} ${text}`),
  });
  t.after(() => offers.abandon());
  offers.start();
  assert.deepEqual(fails, [true]);
  module.stopped = true;
  offers.changed();
  await Promise.resolve();
  assert.match(alerts[0] ?? '', /^module\.web\.offer true .*HF-OFFER-003.*holdfast upgrade/s);
  assert.deepEqual(alerts.slice(1), ['module.web.offer false ']);
});

test('reports are read between doorbells, and one that was cut short is skipped', () => {
  const seen: (readonly OfferReport[])[] = [];
  const read = reportReader((reports) => seen.push(reports));
  for (const byte of '\u0001\n7 :: 90\u0001\n7 :: 9010 0 98,;\n\u0001\n;\n')
    read(Buffer.from(byte));
  assert.deepEqual(seen, [[{ key: 7, addr: '::', port: 9010, active: false, errno: 98 }], []]);
});

test('a health port belongs to one module, and not to its application', () => {
  const clashes = (one: string, other: string) =>
    conflictsBetween([moduleOf(one), moduleOf(other, 'shop')]).map(({ code }) => code);
  assert.deepEqual(clashes('', 'addr="192.0.2.1"'), ['HF-CONFIG-078']);
  assert.deepEqual(clashes('addr="192.0.2.2"', 'addr="192.0.2.1"'), []);
  const { errors } = parse('<ready kind="tcp" port="80"/><balancer port="80"/>');
  assert.deepEqual(
    errors.map(({ code }) => code),
    ['HF-CONFIG-500'],
  );
});

test('an inspection finds a health port that no balancer can reach', async () => {
  const link = { addresses: () => [{ device: 'eth0', addr: '192.0.2.1', prefix: 24 }] };
  const inspect = async (attributes: string, rule: string, isStandby = true) => {
    const iptables = `*filter\n:INPUT DROP [0:0]\n-A INPUT -p tcp ${rule} -j ACCEPT\nCOMMIT\n`;
    const read = async () => ({ nft: '', iptables, ip6tables: '', isLoose: true });
    return JSON.stringify(await inspectHealthPort(moduleOf(attributes), link, isStandby, read));
  };
  assert.match(await inspect('', '--dport 80'), /HF-RISK-055.*--dport 9010.*"blocksSwap":true/);
  assert.match(await inspect('', '--dport 80', false), /"blocksSwap":false/);
  assert.equal(await inspect('', '-s 192.0.2.9/32 --dport 9010'), '[]');
  assert.match(await inspect('addr="192.0.2.2"', '--dport 9010'), /HF-RISK-160.*"blocksSwap":true/);
});
