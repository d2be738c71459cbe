/**
 * Tests that operators' commands for a server of a farm remain in effect until the module is
 * stopped there.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { connectAgent } from '../../../src/client/client.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { killAgent, ready } from '../../support/lab/fault-support.ts';
import { eventually, Farm, skip } from '../../support/lab/support.ts';

describe('a drained server', { skip, timeout: 180_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ on: ['s1', 's2'], modes: ['invisible'] });
    await agent().drain('invisible', 's2', true);
    await agent().power('invisible', 's2', null, 7);
  });
  after(async () => farm?.down());

  const agent = () => farm.cluster.client(farm.host('s2'));
  const isDraining = async () => (await farm.status('invisible', 's2')).farm?.draining;
  /** Waits until s2 is a member but takes no clients. */
  const isAside = async () => {
    await eventually('both to be members', async () => {
      const { farm: status } = await farm.status('invisible', 's1');
      return status?.members.includes('s2') === true || null;
    });
    await farm.owned('spread', { s1: 4096, s2: 0 });
    assert.equal(await isDraining(), true);
  };

  test('stays so when its agent dies', async () => {
    await killAgent(farm.host('s2'));
    await ready(farm, ['s1', 's2']);
    await isAside();
  });

  for (const verb of ['restart', 'stopstart'] as const) {
    test(`stays so at a ${verb}, as checks order it, too`, async () => {
      await agent().command('invisible', verb);
      await isAside();
    });
  }

  test('has the power that was ordered, too, once the drain is taken back', async () => {
    await agent().drain('invisible', 's2', false);
    await farm.owned('spread', { s1: 512, s2: 3584 });
  });

  test('serves as configured when an operator has stopped and started it', async () => {
    await agent().drain('invisible', 's2', true);
    await agent().command('invisible', 'stop');
    await agent().command('invisible', 'start');
    await farm.owned('spread', { s1: 2048, s2: 2048 });
    assert.equal(await isDraining(), false);
  });

  test('knows who ordered what, also through another server and after sudo', async () => {
    const [s1, s2] = [farm.host('s1'), farm.host('s2')];
    const program = join(packageRoot, 'dist/programs/holdfast.js');
    const words = [process.execPath, program, 'farm', 'power', 's2', '9', '-m', 'invisible'];
    await s1.exec(['env', 'SUDO_USER=ann', ...words]);
    const events = await agent().events({ module: 'invisible', limit: 1000 });
    const named = events.filter(({ data }) => data['by'] === 'ann');
    assert.deepEqual(
      named.map(({ kind, text }) => [kind, text]),
      [['command', 'power 9']],
    );
    const console = connectAgent({ socketPath: s2.path('/run/holdfast-console/agent.sock') });
    await assert.rejects(console.status(), /requires the role monitor/);
  });
});
