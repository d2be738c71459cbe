/** Tests that the heirs of a lost server answer its clients without waiting for the agents. */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { ClusterTiming } from '../../../src/lab/cluster.ts';
import { signal } from '../../../src/lab/tool.ts';
import { calm, processesOf, Traffic } from '../../support/lab/fault-support.ts';
import { Farm, skip } from '../../support/lab/support.ts';

const all = ['s1', 's2', 's3'];
/** The agents may stand still for the whole test without counting as hung. */
const common = { heartbeatMs: 100, agentDeadlineMs: 60_000 };
/** A view must have been announced for `suspect` and two intervals before anybody votes under it. */
const standbyMs = 6 * common.heartbeatMs;
const options = { skip, timeout: 180_000 };

describe('standby as shipped', options, () => testStandby({ ...common, leaseMs: 300 }));
describe('standby with ask', options, () => testStandby({ ...common, askMs: 100, leaseMs: 187 }));

function testStandby(timing: ClusterTiming): void {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ modes: ['invisible'], timing });
    await calm(farm, all);
    await delay(2 * standbyMs);
  });
  after(async () => farm?.down());
  afterEach(() => Traffic.stop());

  const tellAgents = (names: readonly string[], what: 'SIGSTOP' | 'SIGCONT'): void => {
    for (const name of names) {
      const { agent } = processesOf(farm.host(name));
      assert.ok(agent !== null && signal(agent, what));
    }
  };

  /** Waits until all clients are answered, and returns the servers that answer them from then on. */
  const servers = async (traffic: Traffic): Promise<readonly string[]> => {
    await traffic.healthy();
    await traffic.mark();
    await traffic.healthy();
    return Object.keys((await traffic.mark()).servers).toSorted();
  };

  test('a server that is not heard loses its clients to the heirs, and gets them back', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const s3 = farm.host('s3');
    tellAgents(all, 'SIGSTOP');
    await s3.exec([
      'nft',
      `add table inet beats
       add chain inet beats out { type filter hook output priority 0; }
       add rule inet beats out udp dport 4800 drop`,
    ]);
    assert.deepEqual(await servers(traffic), ['s1', 's2']);
    await s3.exec(['nft', 'delete table inet beats']);
    assert.deepEqual(await servers(traffic), all);
    tellAgents(all, 'SIGCONT');
    await calm(farm, all);
    await delay(2 * standbyMs);
  });

  test('the leader loses its power: the next view leaves its clients with their heirs', async () => {
    const left = ['s2', 's3'];
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const sticky = { mode: 'invisible', family: 4, service: 'sticky' } as const;
    tellAgents(left, 'SIGSTOP');
    await farm.host('s1').power();
    assert.deepEqual(await servers(traffic), left);

    const kept = await farm.load('keep', sticky, { first: 100, count: 40, intervalMs: 100 });
    await kept.until(({ answers }) => answers >= 400, 30_000);
    tellAgents(left, 'SIGCONT');
    await farm.settled(left);
    assert.deepEqual(await servers(traffic), left);
    const { resets, closed, doubles } = await kept.stop();
    assert.deepEqual({ resets, closed, doubles }, { resets: 0, closed: 0, doubles: 0 });
  });
}
