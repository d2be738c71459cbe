/** Tests what a primary tells the neighbours if it, or the other server, may just have been paused. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import type { ArbiterAnswer } from '../../../../../src/core/mirror/machine.ts';
import { untilConfirmed } from '../../../../../src/agent/mirror/automatic/arbiter-query.ts';
import { PeerGate } from '../../../../../src/agent/peers/peer-heartbeats.ts';
import { foreign, peerMac, vip4, vip6, World } from '../../../../support/agent/mirror-vip-world.ts';

const leaseMs = 3000;
const names = (primary: number): ArbiterAnswer => ({
  outcome: 'record',
  record: { incarnation: 1, epoch: 3, primary, inSync: [primary], leaseMs },
});

/**
 * Returns how often the server claims the address during one lease in which announcements, requests to the gateway
 * and a defence are all due. Without an answer, it does not ask the register.
 */
async function claims(t: TestContext, answer: ArbiterAnswer | null): Promise<[number, World]> {
  const world = new World(t);
  world.gateway = '10.0.0.254';
  world.gatewayKnows = false;
  if (answer !== null)
    world.confirmed = () => untilConfirmed({ read: async () => answer }, 'db', 1, leaseMs);
  await world.open();
  await world.pass(50);
  assert.deepEqual([world.announcedMs, world.asked], [[0], 2], 'the opening waits for nothing');
  await world.pass(1000);
  world.claim = { mac: foreign, atMs: world.nowMs };
  await world.pass(leaseMs - 1000);
  return [world.announcedMs.length + world.asked - 3, world];
}

describe('a primary that may have been paused', () => {
  it('claims its address as planned while the register names it', async (t) => {
    assert.equal((await claims(t, names(1)))[0], 6);
  });

  it('claims nothing if the register names the other server', async (t) => {
    const [count, world] = await claims(t, names(0));
    assert.equal(count, 0);
    await world.vip.perform('shut');
    await world.pass(3 * leaseMs);
    assert.deepEqual([world.announcedMs, world.asked], [[0], 2]);
  });

  it('planted bug: it does not ask the register', async (t) => {
    assert.notEqual((await claims(t, null))[0], 0);
  });

  it('waits for one lease if the arbiter does not answer', async (t) => {
    const [count, world] = await claims(t, { outcome: 'unreachable', why: 'refused' });
    assert.equal(count, 0);
    await world.pass(leaseMs);
    assert.ok(world.announcedMs.length > 1 && world.asked > 2);
  });

  it('does not defend the address against an unknown MAC address before it is confirmed', async (t) => {
    const world = new World(t);
    world.confirmed = () => new Promise(() => {});
    world.answers.set(vip4, foreign);
    world.vip.adopt(true);
    await world.pass(15_000);
    assert.deepEqual([world.alerts.size, world.announcedMs], [1, []]);
  });

  it('never defends the address against its peer, and announces it once the peer is silent', async (t) => {
    const world = new World(t);
    world.answers.set(vip4, peerMac).set(vip6, foreign);
    world.vip.adopt(true);
    await world.pass(25_000);
    assert.match(world.alerts.get(`module.db.duplicate.${vip4}`) ?? '', /answered by db1/);
    assert.equal(world.announcedMs.length, 0);
    world.answers.clear();
    await world.pass(25_000);
    assert.deepEqual([world.alerts.size, world.announcedMs.length], [0, 1]);
  });
});

it('a peer has resumed if it was silent and has not restarted', () => {
  let count = 0;
  const gate = new PeerGate({
    nowMs: () => 9000,
    suspectMs: () => 500,
    detectMs: () => 200,
    poll: () => {},
    hasEnded: () => false,
    suspect: () => {},
    news: () => {},
    resumed: () => void count++,
  });
  const steps = [
    ['both', '1'],
    ['silent', '1'],
    ['heard', '1'],
    ['both', '1'],
    ['silent', '1'],
    ['both', '2'],
  ] as const;
  const counts = steps.map(([reach, boot]) => {
    gate.onPeer({ reach, boot, hung: false, heardMs: 0 });
    return count;
  });
  assert.deepEqual(counts, [0, 0, 1, 1, 1, 1]);
});
