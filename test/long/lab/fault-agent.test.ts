/**
 * Tests processes that die or hang on one server, for a moment or permanently: the agent,
 * holdfastd, or both.
 */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { isAlive, signal, until } from '../../../src/lab/tool.ts';
import { randomOf } from '../../support/replica/prefix.ts';
import { firstSeed } from '../../support/random.ts';
import { blockAgent } from '../../support/lab/block-agent.ts';
import {
  alerted,
  assertAllAnswered,
  calm,
  epochsAt,
  killAgent,
  lastAnswerMs,
  type Phase,
  processesOf,
  ready,
  silentMs,
  Traffic,
} from '../../support/lab/fault-support.ts';
import { Farm, skip } from '../../support/lab/support.ts';

const all = ['s1', 's2', 's3'];
/**
 * Short, because the tests wait for it, but long enough for an agent to restart on a busy machine.
 */
const agentDeadlineMs = 8000;

describe('faults of a server', { skip, timeout: 600_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ timing: { agentDeadlineMs } });
  });
  after(async () => farm?.down());
  afterEach(async () => {
    await Traffic.stop();
    await farm.lab.heal();
  });

  test('agents killed at any moment and started again: nothing moves, nothing is lost', async () => {
    // A lost SYN is repeated after 1 s, so with this limit a request that is not answered at once
    // counts as a timeout.
    const epochs = await calm(farm, all);
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    await traffic.mark();
    const random = randomOf(firstSeed);
    for (const name of ['s2', 's1', 's3', 's1']) {
      const host = farm.host(name);
      await killAgent(host);
      // Kills the agent once more while it is starting.
      await delay(random(700));
      await killAgent(host);
      await ready(farm, all);
    }
    await traffic.healthy();
    const phase = await traffic.mark();
    assertAllAnswered(phase);
    for (const name of all) assert.deepEqual(await epochsAt(farm, name), epochs, name);
  });

  /** Checks that the others take over without a double answer, and that they alone answer from then on. */
  async function assertReplaced(traffic: Traffic, name: string): Promise<Phase> {
    const others = all.filter((other) => other !== name);
    await farm.settled(others);
    await traffic.healthy();
    const takeover = await traffic.mark();
    await traffic.healthy();
    const { servers, seen } = await traffic.mark();
    assert.deepEqual(Object.keys(servers).sort(), others);
    assert.equal(seen.synAcksByMac[farm.host(name).mac()] ?? 0, 0);
    return takeover;
  }

  test('holdfastd and its agent killed for good: silent by the kernel, then taken in again', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 200 });
    await farm.settled(all);
    const host = farm.host('s2');
    await traffic.strike(() => {
      for (const id of processesOf(host).all) signal(id, 'SIGKILL');
    });
    await assertReplaced(traffic, 's2');

    await farm.cluster.startAgent(host);
    await farm.settled(all);
    await traffic.healthy();
    const again = await traffic.mark();
    assert.ok((again.seen.synAcksByMac[host.mac()] ?? 0) > 0, 'it answers again');
    assert.equal(again.breaks, 0, JSON.stringify(again));
  });

  test('all of Holdfast stopped for 10 s and continued: silent meanwhile, nobody answers twice', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 200 });
    await farm.settled(all);
    const host = farm.host('s1');
    const ids = processesOf(host).all;
    assert.equal(ids.length, 2);
    await traffic.strike(() => farm.lab.pause('s1', ids));
    await Promise.all([assertReplaced(traffic, 's1'), delay(10_000)]);

    await farm.lab.heal();
    await farm.settled(all);
    await traffic.healthy();
    const again = await traffic.mark();
    assert.ok((again.seen.synAcksByMac[host.mac()] ?? 0) > 0, 'it answers again');
  });

  /** Checks an agent that gives no sign of life from `strike` until `resume`. */
  const assertHung = async (name: string, strike: () => unknown, resume: () => unknown) => {
    const traffic = await Traffic.start(farm, { timeoutMs: 200 });
    await farm.settled(all);
    const host = farm.host(name);
    const others = all.filter((other) => other !== name);
    const stoppedUs = await traffic.strike(strike);
    for (const other of others) await alerted(farm, other, /^peer\.\d+\.hung$/);
    const { seen } = await assertReplaced(traffic, name);
    assert.ok(
      lastAnswerMs(seen, host, stoppedUs) > silentMs,
      'its lease was renewed without the agent',
    );

    await resume();
    await farm.settled(all);
    for (const other of others) await alerted(farm, other, /^peer\.\d+\.hung$/, false);
    await traffic.healthy();
    const again = await traffic.mark();
    assert.ok((again.seen.synAcksByMac[host.mac()] ?? 0) > 0, 'it answers again');
  };

  test('an agent that is stopped: served on until its deadline, then taken over', async () => {
    const { agent } = processesOf(farm.host('s1'));
    assert.ok(agent !== null);
    const resume = () => farm.lab.heal();
    await assertHung('s1', () => farm.lab.pause('s1', [agent]), resume);
  });

  test('an agent whose JavaScript is blocked: served on until its deadline, then taken over', async () => {
    const host = farm.host('s3');
    const { agent } = processesOf(host);
    assert.ok(agent !== null);
    const blockedMs = agentDeadlineMs + 6000;
    const block = await blockAgent(host, blockedMs);
    let ended = Promise.resolve();
    await assertHung(
      's3',
      () => {
        ended = block();
      },
      () => ended,
    );
    assert.ok(isAlive(agent), 'the agent itself went on');
  });

  test('of the only server an agent that hangs is killed: the next one serves', async () => {
    await farm.members(['s1']);
    const traffic = await Traffic.start(farm, { timeoutMs: 200 });
    const { agent } = processesOf(farm.host('s1'));
    assert.ok(agent !== null);
    await traffic.strike(() => farm.lab.pause('s1', [agent]));
    // By then, the server has lost its lease.
    await alerted(farm, 's2', /^peer\.\d+\.hung$/);
    signal(agent, 'SIGKILL');
    await farm.settled(['s1']);
    await traffic.healthy();
    await Traffic.stop();
    await farm.members(all);
  });

  test('holdfastd told to end: its agent ends first, no connection breaks', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 200 });
    await farm.settled(all);
    await traffic.mark();
    const host = farm.host('s2');
    const daemon = farm.cluster.daemons.get('s2');
    assert.equal(daemon?.kill('SIGTERM'), true);
    assert.equal(await daemon?.ended, 0);
    assert.ok(await until(() => processesOf(host).all.length === 0, 1000));
    await farm.settled(['s1', 's3']);
    await traffic.healthy();
    const phase = await traffic.mark();
    assert.equal(phase.breaks, 0, JSON.stringify(phase));
    await farm.cluster.startAgent(host);
    await farm.members(all);
  });
});

describe('a farm of one server', { skip, timeout: 120_000 }, () => {
  test('a new holdfastd needs a new view before it serves, and a new agent does not', async (t) => {
    const farm = await Farm.up({ modes: ['invisible'], on: ['s1'] });
    t.after(() => farm.down());
    const host = farm.host('s1');
    const epochs = async () => {
      await ready(farm, ['s1']);
      await farm.settled(['s1']);
      return epochsAt(farm, 's1');
    };
    const first = await epochs();
    await killAgent(host);
    assert.deepEqual(await epochs(), first);

    for (const id of processesOf(host).all) signal(id, 'SIGKILL');
    assert.ok(await until(() => processesOf(host).all.length === 0, 10_000));
    await farm.cluster.startAgent(host);
    assert.notDeepEqual(await epochs(), first);
  });
});
