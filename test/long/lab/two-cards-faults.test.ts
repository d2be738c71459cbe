/** Tests what else can happen to an address that moves between two network cards. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { returnMs, settledMs } from '../../../src/core/network/interface-failover.ts';
import { signal } from '../../../src/lab/tool.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';
import { plugSecond, TwoCards } from '../../support/lab/two-cards-support.ts';

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

describe('faults of two network cards', { skip, timeout: 600_000 }, () => {
  let two: TwoCards;
  before(async () => {
    two = await TwoCards.up();
    await two.start();
  });
  after(async () => two?.lab.down());

  test('ten flaps in a minute cause one move, and a minute of good link leads back', async (t) => {
    for (let flap = 0; flap < 10; flap++) {
      await two.cable('eth0', false);
      await sleep(3000);
      await two.cable('eth0', true);
      await sleep(3000);
    }
    assert.deepEqual(await two.moves(), ['eth1']);
    await two.isAlive(t, 'ten flaps');
    await sleep(returnMs - 10_000);
    assert.deepEqual(await two.moves(), ['eth1']);
    await two.isOn('eth0');
    await two.isAlive(t, 'the return');
  });

  test('the next agent takes the addresses over, and moves them when necessary', async (t) => {
    await two.cable('eth0', false);
    await two.isOn('eth1');
    await two.cable('eth0', true);
    const agent = () => two.host.processes().find(({ command }) => agentCommand.test(command))?.id;
    const former = agent();
    assert.ok(former !== undefined && signal(former, 'SIGKILL'));
    await eventually('another agent', async () => {
      const next = agent();
      return next !== undefined && next !== former ? true : null;
    });
    await two.isOn('eth1');
    await two.isAlive(t, 'the agent was killed');
    await two.cable('eth1', false);
    await two.isOn('eth0');
    await two.isAlive(t, 'the other cable was pulled');
    await two.cable('eth1', true);
  });

  test('they follow the gateway, but not if it is silent on both cards', async (t) => {
    // They only move to a card that has had its link for a while.
    await sleep(settledMs);
    const before = await two.moves();
    await two.deliver('eth0', false);
    await two.isOn('eth1');
    await two.isAlive(t, 'the gateway answered on the other card only');
    assert.match((await two.cards())?.why ?? '', /the gateway does not answer on eth0/);
    await two.deliver('eth1', false);
    await sleep(5000);
    assert.deepEqual(await two.moves(), [...before, 'eth1']);
    await two.deliver('eth1', true);
    await two.isAlive(t, 'the gateway was silent on both cards');
    await two.deliver('eth0', true);
  });

  test('what another program removes is restored', async (t) => {
    const [vip4, vip6] = two.vips;
    await two.sh(`ip addr del ${vip4}/32 dev eth1; ip addr del ${vip6}/128 dev eth1
      ip rule del from ${vip4}; ip -6 rule del from ${vip6}; ip route flush table 48000`);
    await eventually('the addresses, rules and routes to be back', async () => {
      const all = await two.sh(
        'ip -o addr show eth1; ip rule; ip -6 rule; ip route show table 48000',
      );
      const isBack = [vip4, vip6].every((vip) => all.split(vip).length === 3);
      return isBack && all.includes('default via') ? true : null;
    });
    await two.isAlive(t, 'another program removed the addresses');
  });

  test('a card can disappear and return', async (t) => {
    await two.sh('ip link del eth1');
    await two.isOn('eth0');
    await two.isAlive(t, 'the card disappeared');
    await plugSecond(two.lab);
    await eventually('the new card to have a link', async () =>
      (await two.cards())?.cards[1]?.link === true ? true : null,
    );
  });

  test('after a stop, the server is as it was before', () => two.stop());
});
