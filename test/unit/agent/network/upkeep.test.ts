/** Tests what a server finds out about its devices and reports. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { parseClusterConfig } from '../../../../src/config/cluster.ts';
import type { DeviceUpkeep } from '../../../../src/agent/network/device.ts';
import { startUpkeep } from '../../../../src/agent/upkeep/upkeep.ts';
import type { LinkEvent } from '../../../../src/native/link.ts';
import { config } from '../../../support/config/fixtures.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';

const cluster = config(
  parseClusterConfig(`<cluster><lans><lan name="net">
    <node name="a" addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan></lans></cluster>`),
);
const well: DeviceUpkeep = { mended: [], failed: '' };

function server(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] });
  const made = { found: well, looks: 0, mac: '02:00:00:00:00:01', greeted: 0 };
  const filters: { hook: string; reasons: string[]; unmet: string }[] = [];
  const alerts = new Map<string, string>();
  const records: string[] = [];
  let tell = (_event: LinkEvent): void => undefined;
  startUpkeep({
    paths: temporaryPaths(t),
    fabric: {
      lookAfter: () => {
        made.looks += 1;
        const { found } = made;
        made.found = { ...found, mended: [] };
        return [{ device: 'eth0', ...found }];
      },
      devices: () =>
        filters.map((one) => ({
          info: () => ({ device: 'eth0', ...one }),
          hook: { unmet: () => one.unmet },
        })),
      links: {
        subscribe: (listener: typeof tell) => {
          tell = listener;
          return () => undefined;
        },
      },
      link: { addresses: () => [] },
      ownMacs: () => ({ net: made.mac }),
    } as unknown as Parameters<typeof startUpkeep>[0]['fabric'],
    me: 0,
    cluster: () => cluster,
    alerts: {
      set: (id, on, severity, text) =>
        on ? alerts.set(id, `${severity} ${text}`) : alerts.delete(id),
    },
    modules: () => [],
    addressChange: { isTaken: async () => false, apply: async () => undefined },
    greetAll: () => {
      made.greeted += 1;
    },
    record: (text) => records.push(text),
  });
  return { made, filters, alerts, records, tell: (event: LinkEvent) => tell(event) };
}

test('what cannot be put back on a device is an alert until it can', (t) => {
  const { made, alerts, records } = server(t);
  made.found = { mended: [], failed: 'another program has all hooks' };
  t.mock.timers.tick(1000);
  assert.match(
    alerts.get('device.eth0.filter') ?? '',
    /^critical .*HF-NATIVE-014.* eth0 .*: another program has all hooks$/,
  );
  made.found = { mended: ['its XDP program'], failed: '' };
  t.mock.timers.tick(1000);
  assert.equal(alerts.size, 0);
  assert.deepEqual(records, [
    'another program removed its XDP program on eth0; it has been restored',
  ]);
});

test('a move of the filter is an event, and an alert only while a module names another hook', (t) => {
  const { filters, alerts, records } = server(t);
  const look = (...now: typeof filters) => {
    filters.splice(0, 1, ...now);
    t.mock.timers.tick(1000);
    return [...alerts].join();
  };
  assert.equal(look({ hook: 'xdp-native', reasons: [], unmet: '' }), '');
  assert.equal(look({ hook: 'tc', reasons: ['the MTU is too large'], unmet: '' }), '');
  assert.equal(look({ hook: 'tc', reasons: [], unmet: 'why' }), 'device.eth0.hook,warning why');
  assert.equal(look(), '');
  assert.deepEqual(records, ['the filter of eth0 has moved to tc; the MTU is too large']);
});

test('what the kernel reports as removed is looked after at once, other things each second', (t) => {
  const { made, tell } = server(t);
  tell({ kind: 'tc', device: 'eth0' });
  tell({ kind: 'addr', device: 'eth0', addr: '10.0.0.9', added: false });
  t.mock.timers.tick(5);
  assert.equal(made.looks, 1);
  tell({ kind: 'addr', device: 'eth0', addr: '10.0.0.9', added: true });
  t.mock.timers.tick(994);
  assert.equal(made.looks, 1);
  t.mock.timers.tick(1);
  assert.equal(made.looks, 2);
});

test('peers are told when a device has another MAC address', (t) => {
  const { made } = server(t);
  t.mock.timers.tick(1000);
  assert.equal(made.greeted, 0);
  made.mac = '02:00:00:00:00:02';
  t.mock.timers.tick(2000);
  assert.equal(made.greeted, 1);
});
