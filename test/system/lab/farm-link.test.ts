/**
 * Tests a failure of the cable between a server and the clients, while heartbeats still arrive on
 * another network.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import {
  eventually,
  everybody,
  Farm,
  onAll,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

describe('a server that only the clients do not reach', { skip, timeout: 180_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ lab: { lans: 2 } });
  });
  after(async () => farm?.down());

  test('leaves them to the others, open connections too, and gets its share back', async () => {
    const agent = farm.cluster.client(farm.host('s3'));
    const loads = [
      ...(await onAll(waysOf(), (way) => farm.load('udp', way))),
      ...(await onAll(waysOf(), (way) => farm.load('keep', way))),
    ];
    await onAll(loads, everybody);
    const [fault] = await farm.lab.unplug('s3', 0);
    assert.ok(fault !== undefined);
    const alerts = async () =>
      (await agent.status()).alerts.filter(({ message }) => message.includes('HF-AGENT-028'));
    await eventually('an alert for each farm', async () =>
      (await alerts()).length === farm.modes.length ? true : null,
    );
    await onAll(loads, everybody);
    for (const mode of farm.modes)
      assert.equal((await farm.status(mode, 's3')).farm?.serving, false);
    await farm.lab.heal(fault);
    await farm.owned('spread', { s1: 1366, s2: 1365, s3: 1365 });
    await eventually('their end', async () => ((await alerts()).length === 0 ? true : null));
    await onAll(loads, everybody);
    await stopAll(loads);
  });
});
