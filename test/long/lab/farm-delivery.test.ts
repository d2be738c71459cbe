/** Tests a network that does not deliver the clients' packets to the MAC address of a farm. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { eventually, Farm, skip } from '../../support/lab/support.ts';

describe('a switch that floods nothing to a server', { skip, timeout: 180_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ modes: ['invisible'] });
  });
  after(async () => farm?.down());

  test('is told of by the servers that the other one does not answer', async () => {
    const agent = farm.cluster.client(farm.host('s1'));
    const id = `module.invisible.delivery.${farm.vip('invisible', 4)}`;
    const alert = async () => (await agent.status()).alerts.find((one) => one.id === id) ?? null;
    // s2 is the server that answers all neighbours.
    for (const node of ['s1', 's3']) await agent.power('invisible', node, 'spread', 0);
    await farm.owned('spread', { s1: 0, s2: 4096, s3: 0 });
    await farm.lab.flood('s2', false);
    const { message } = await eventually('an alert on s1', alert, 90_000);
    assert.match(message, /^error\[HF-AGENT-026\] .* do not reach s2: .* 5a:fe:/);
    await farm.lab.flood('s2', true);
    await eventually('its end', async () => ((await alert()) === null ? true : null), 60_000);
  });
});
