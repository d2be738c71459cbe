/**
 * Kills agents while their alerts begin and end. HOLDFAST_KILLS is the number of kills, 16 by default; ten alerts change
 * around each of them.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { Message } from '../../../src/alerts/message.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { fc } from '../../support/random.ts';
import { receiveAlerts } from '../../support/lab/alerts-support.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const servers = 4;
const rounds = Math.ceil(Number(process.env['HOLDFAST_KILLS'] ?? 16) / servers);
const modules = Array.from({ length: 10 }, (_, at) => `m${at}`);
const wanted = Array.from({ length: rounds }, (_, round) => (round % 2 === 0 ? 'begin' : 'end'));

/** Returns what is wrong with the messages about one key. A message may come again, but not go back in time. */
function faultOf(messages: readonly Pick<Message, 'id' | 'kind'>[]): string | null {
  const first = [...new Map(messages.map(({ id, kind }) => [id, kind]))];
  const kinds = first.map(([, kind]) => kind).join();
  if (kinds !== wanted.join()) return kinds;
  return messages.at(-1)?.id === first.at(-1)?.[0] ? null : 'an older message came last';
}

test('the check finds a lost message, a wrong order, and a stale repetition', () => {
  const whole = wanted.map((kind, at) => ({ id: `${at}`, kind }) as const);
  assert.equal(faultOf([...whole, ...whole.slice(-2)]), null);
  for (const wrong of [
    whole.slice(1),
    [...whole.slice(0, 2).toReversed(), ...whole.slice(2)],
    [...whole, ...whole.slice(0, 1)],
  ]) {
    assert.notEqual(faultOf(wrong), null);
  }
});

describe('agents that are killed', { skip, timeout: 480_000 + rounds * 20_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  before(async () => {
    lab = await Lab.up({ hosts: servers });
    cluster = await LabCluster.start(lab);
    const xml = '<safe><service mode="light" boot="off"/></safe>';
    for (const name of modules)
      await cluster.install(name, 'test/fixtures/modules/lab_farm', () => xml);
  });
  after(() => lab?.down());

  async function work(host: Host, pausesMs: readonly number[]): Promise<void> {
    const client = cluster.client(host);
    for (const [round, pauseMs] of pausesMs.entries()) {
      const order = round % 2 === 0 ? { forMs: 3600_000, reason: '' } : null;
      const { startedWallMs } = await client.status();
      const killed = delay(pauseMs).then(() => assert.ok(host.kill(agentCommand) > 0));
      for (const name of modules) {
        await eventually(`a change of ${name}`, () =>
          client.maintain(name, order).catch(() => null),
        );
      }
      await killed;
      await eventually('the next agent', async () => {
        const status = await client.status().catch(() => null);
        return status !== null && status.startedWallMs !== startedWallMs ? true : null;
      });
    }
  }

  test('lose no begin and no end, and keep their order', async (t) => {
    const received = await receiveAlerts(cluster, 'holddown="0s" calm="0s" flapcount="0"');
    const pausesMs = await fc.sample(fc.noBias(fc.integer({ min: 0, max: 400 })), {
      numRuns: servers * rounds,
    });
    await Promise.all(
      cluster.hosts.map((host, at) => work(host, pausesMs.slice(at * rounds, (at + 1) * rounds))),
    );
    const keys = cluster.hosts.flatMap(({ name }) =>
      modules.map((one) => `${name}/module.${one}.maintenance`),
    );
    const faults = () =>
      keys.flatMap((key) => {
        const fault = faultOf(received.filter((one) => one.key === key));
        return fault === null ? [] : [`${key}: ${fault}`];
      });
    await eventually(
      'all messages',
      async () => (faults().length === 0 ? true : null),
      30_000 + rounds * 4000,
    ).catch(() => null);
    assert.deepEqual(faults(), []);
    const own = received.filter(({ key }) => keys.includes(key));
    const changes = keys.length * rounds;
    t.diagnostic(
      `${servers * rounds} kills, ${changes} changes, ${own.length - changes} messages came twice`,
    );
  });
});
