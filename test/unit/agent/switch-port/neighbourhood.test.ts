/** Tests which neighbours are asked about a switch port, and from which address. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  neighboursOf,
  ownAddress,
  type Surroundings,
} from '../../../../src/agent/switch-port/neighbourhood.ts';

const device = 'eth0';
const linkLocal = { device, addr: 'fe80::3', prefix: 64 };
const own = [{ device, addr: '10.0.0.3', prefix: 24 }, linkLocal];
const via = (gateway: string | null, prefix = 0) => ({ device, to: '', prefix, gateway });

function asked(more: Partial<Surroundings>): readonly string[] {
  const alone = { me: 3, own, routes: [], peers: [], cluster: { lans: [], arbiter: null } };
  const found = neighboursOf({ ...alone, isRunning: (node) => node === 1, ...more });
  return found.map(({ role, addr, from }) => `${role} ${addr} from ${from}`);
}

test('of many peers, only the two neighbours in the ring are asked', () => {
  const peers = [5, 1, 4, 2].map((node) => ({ node, addr: `10.0.0.${node}`, mac: '' }));
  assert.deepEqual(asked({ peers }), [
    'peer 10.0.0.4 from 10.0.0.3',
    'peer 10.0.0.2 from 10.0.0.3',
  ]);
});

test('the next hops of all routes count, and default routes come first', () => {
  const routes = [via(null, 24), via('10.0.0.9', 8), via('10.0.0.9', 16), via('fe80::1')];
  assert.deepEqual(asked({ routes }), [
    'router fe80::1 from fe80::3',
    'router 10.0.0.9 from 10.0.0.3',
  ]);
});

test('the witness and running servers count if they are on the same network', () => {
  const nodes = [1, 2].map((node) => ({ node, addr: `10.0.0.${node}`, laddr: '' }));
  const lans = [{ name: 'front', command: true, nodes }];
  const withWitness = (addr: string) =>
    asked({ cluster: { lans, arbiter: { type: 'witness', name: 'w', addr, port: 1 } } });
  const member = 'other 10.0.0.1 from 10.0.0.3';
  assert.deepEqual(withWitness('10.0.0.7'), ['other 10.0.0.7 from 10.0.0.3', member]);
  assert.deepEqual(withWitness('10.9.0.7'), [member]);
});

test('a device without an IPv4 address of its own takes part', () => {
  assert.equal(ownAddress([{ device, addr: '10.0.0.50', prefix: 32 }, linkLocal], []), 'fe80::3');
  assert.deepEqual(asked({ own: [linkLocal], routes: [via('10.0.0.9')] }), [
    'router 10.0.0.9 from 0.0.0.0',
  ]);
});
