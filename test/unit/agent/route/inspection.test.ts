/** Tests the risks of routed addresses that no BGP session shows. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspectRoutes } from '../../../../src/agent/inspection/routes.ts';
import { parseUnit } from '../../../../src/core/checks/unit-properties.ts';

async function risks(addrs: string[], active = 'active', file = 'enabled') {
  const own = [{ device: 'eth0', addr: '10.0.1.7', prefix: 24 }];
  const unit = parseUnit(`Id=bird.service\nActiveState=${active}\nUnitFileState=${file}`);
  const { findings } = await inspectRoutes(addrs, own, async () => [unit]);
  return findings.map(({ reason }) => reason.code);
}

test('a routed address in a subnet of the server is a risk', async () => {
  assert.deepEqual(await risks(['10.0.1.100']), ['HF-ROUTE-012']);
  assert.deepEqual(await risks(['192.0.2.1']), []);
});

test('a daemon that would not return after a reboot is a risk for routed modules', async () => {
  assert.deepEqual(await risks(['192.0.2.1'], 'active', 'disabled'), ['HF-ROUTE-015']);
  assert.deepEqual(await risks(['192.0.2.1'], 'inactive', 'disabled'), []);
  assert.deepEqual(await risks([], 'active', 'disabled'), []);
});
