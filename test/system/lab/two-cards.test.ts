/** Tests that the addresses of a light module leave a card without a link, with their connections. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { eventually, skip } from '../../support/lab/support.ts';
import { module, TwoCards } from '../../support/lab/two-cards-support.ts';

describe('two network cards, one address', { skip, timeout: 120_000 }, () => {
  let two: TwoCards;
  before(async () => {
    two = await TwoCards.up();
    await two.start();
  });
  after(async () => two?.lab.down());

  test('the first card is preferred', async () => {
    const cards = ['eth0', 'eth1'].map((device) => ({ device, link: true }));
    assert.deepEqual(await two.cards(), { addrs: two.vips, device: 'eth0', why: '', cards });
  });

  test('without its link, the addresses move with all connections', async (t) => {
    await two.cable('eth0', false);
    await two.isOn('eth1');
    await two.isAlive(t, 'the cable was pulled');
    const client = two.cluster.client(two.host);
    const why = /10\.50\.1\.1 and fd00:50::1:1 are on eth1: eth0 has no link/;
    assert.match((await client.why(module)).join(), why);
    assert.match((await client.status()).alerts.map(({ message }) => message).join(), why);
    assert.match(await two.cluster.cli(two.host, ['status', module]), /on eth1 \(eth0 no link/);
  });

  test('without any link, they stay, and go to the first card that gets one', async (t) => {
    await two.cable('eth1', false);
    await eventually('an alert', async () => {
      const { alerts } = await two.cluster.client(two.host).status();
      const isTold = alerts.some(({ message }) => /no link on eth0 and eth1/.test(message));
      return isTold ? true : null;
    });
    await two.cable('eth0', true);
    await two.isOn('eth0');
    await two.isAlive(t, 'no card had a link');
    await two.cable('eth1', true);
  });

  test('after a stop, the server is as it was before', () => two.stop());
});
