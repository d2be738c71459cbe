/**
 * Tests servers of a farm that the others cannot hear, or that were removed from the cluster. Each
 * client must be answered by exactly one server.
 */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../../src/errors.ts';
import { alerted, type Phase, Traffic } from '../../support/lab/fault-support.ts';
import { watchStalls } from '../../support/lab/stalls.ts';
import { Farm, skip } from '../../support/lab/support.ts';

const all = ['s1', 's2', 's3'];

describe('servers that are not heard or not known', { skip, timeout: 600_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ modes: ['invisible'] });
  });
  after(async () => farm?.down());
  afterEach(() => Traffic.stop());

  const shell = async (name: string, script: string): Promise<void> => {
    await farm.host(name).exec(['sh', '-ec', script]);
  };
  /** Drops only the heartbeats of a server, as a firewall might do. */
  const block = (name: string, ...ways: readonly ('input' | 'output')[]): Promise<void> =>
    shell(
      name,
      ways
        .map(
          (way) => `nft add table inet beats
            nft add chain inet beats ${way} '{ type filter hook ${way} priority 0; }'
            nft add rule inet beats ${way} udp dport 4800 drop`,
        )
        .join('\n'),
    );
  const why = (name: string): Promise<string> =>
    farm.cluster.cli(farm.host(name), ['why', 'invisible']);
  const unblock = (name: string): Promise<void> => shell(name, 'nft delete table inet beats');
  /**
   * Gives a server another address on the heartbeat network. The routes are restored, as by a
   * network manager.
   */
  const readdress = (name: string, addr: string): Promise<void> =>
    shell(
      name,
      `routes=$(ip route show | grep via || :)
       ip -4 addr flush dev eth0 scope global; ip addr add ${addr} dev eth0
       echo "$routes" | while read -r route; do [ -z "$route" ] || ip route replace $route || :; done`,
    );

  /**
   * Runs clients for two seconds, and checks that none of them is answered twice, disconnected or
   * left waiting. Returns the servers that answer.
   */
  const served = async (traffic: Traffic, repeats = 2): Promise<readonly string[]> => {
    const stalls = await watchStalls(farm.cluster);
    await traffic.healthy();
    // A try that was lost before this is only counted when its 900 ms are over.
    await delay(1000);
    await traffic.settle();
    await delay(2000);
    const phase: Phase = await traffic.mark();
    // These tests build on each other, so the runner could not repeat one of them alone.
    if (phase.timeouts > 0 && repeats > 0 && (phase.wereClientsLate || (await stalls.occurred())))
      return served(traffic, repeats - 1);
    assert.deepEqual([phase.breaks, phase.timeouts], [0, 0], JSON.stringify(phase));
    return Object.keys(phase.servers).toSorted();
  };

  test('heartbeats alone are lost: all servers serve on, with an alert on both sides', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    await block('s2', 'input', 'output');
    await alerted(farm, 's1', /^peer\.1\.heartbeats$/);
    await alerted(farm, 's2', /^peer\.0\.heartbeats$/);
    await farm.settled(all);
    assert.deepEqual(await served(traffic), all);
    await unblock('s2');
    await alerted(farm, 's1', /^peer\.1\.heartbeats$/, false);
    await farm.settled(all);
    assert.deepEqual(await served(traffic), all);
  });

  test('one server hears no heartbeats: the others serve on, with an alert on both sides', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    await block('s1', 'input');
    await alerted(farm, 's1', /^peer\.1\.heartbeats$/);
    await alerted(farm, 's2', /^peer\.0\.oneway$/);
    await farm.settled(['s2', 's3']);
    assert.deepEqual(await served(traffic), ['s2', 's3']);
    assert.match(await why('s1'), /continued without s1 at /);
    assert.match(await why('s1'), /HF-AGENT-031/);
    await unblock('s1');
    await alerted(farm, 's1', /^peer\.1\.heartbeats$/, false);
    await farm.settled(all);
    assert.doesNotMatch(await why('s1'), /HF-AGENT-031/);
    assert.deepEqual(await served(traffic), all);
  });

  test('one server hears nothing and a second is cut off from it: a third that starts warns the second', async () => {
    const third = farm.cluster.client(farm.host('s3'));
    const owns = (name: string, count: number): Promise<unknown> =>
      farm.cluster.until(
        `${name} to own ${count} buckets`,
        ([status]) =>
          status?.modules.every((module) =>
            module.farm?.groups.every(({ buckets }) => buckets === count),
          ) === true,
        [farm.host(name)],
      );
    await third.command('invisible', 'stop');
    await farm.settled(['s1', 's2']);
    const [s2, s3] = ['s2', 's3'].map((name) => farm.host(name).address());
    await shell(
      's1',
      `nft add table inet beats
       nft add chain inet beats input '{ type filter hook input priority 0; }'
       nft add chain inet beats output '{ type filter hook output priority 0; }'
       nft add rule inet beats input ip saddr '{ ${s2}, ${s3} }' drop
       nft add rule inet beats output ip daddr ${s2} drop`,
    );
    await owns('s1', 4096);
    await owns('s2', 4096);
    await third.command('invisible', 'start');
    await owns('s2', 0);
    assert.deepEqual(await served(await Traffic.start(farm, { timeoutMs: 900 })), ['s1']);
    await unblock('s1');
    await farm.settled(all);
  });

  test('the server that leads gets another address: all serve on, and both sides name it', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const addr = farm.host('s1').address();
    await readdress('s1', '10.50.0.77/16');
    await alerted(farm, 's1', /^lan\.net1\.address$/);
    await alerted(farm, 's2', /^peer\.0\.heartbeats$/);
    const { alerts } = await farm.cluster.client(farm.host('s2')).status();
    assert.ok(alerts.some(({ message }) => message.includes('it connects from 10.50.0.77')));
    await farm.settled(all);
    assert.deepEqual(await served(traffic), all);
    await readdress('s1', `${addr}/16`);
    await alerted(farm, 's1', /^lan\.net1\.address$/, false);
    await farm.settled(all);
  });

  test('a server whose new address nobody reaches closes its own', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const addr = farm.host('s3').address();
    await readdress('s3', '192.0.2.3/24');
    await farm.cluster.until(
      's3 to own nothing',
      ([status]) =>
        status?.modules.every((module) =>
          module.farm?.groups.every(({ buckets }) => buckets === 0),
        ) === true,
      [farm.host('s3')],
    );
    assert.deepEqual(await served(traffic), ['s1', 's2']);
    // A farm that is created again for a new configuration stays closed.
    await farm.cluster.client(farm.host('s3')).applyConfig('invisible', null);
    assert.deepEqual(await served(traffic), ['s1', 's2']);
    await readdress('s3', `${addr}/16`);
    await farm.settled(all);
  });

  const without = (xml: string, name: string): string =>
    xml.replaceAll(new RegExp(`\\s*<node name="${name}"[^>]*/>`, 'g'), '');
  const coded = (code: string) => (error: unknown) =>
    error instanceof HoldfastError && error.code === code;

  test('a server is taken out of cluster.xml: it stops first, and cannot be started', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const writer = farm.cluster.client(farm.host('s1'));
    const removed = farm.cluster.client(farm.host('s2'));
    const xml = await writer.clusterXml();
    await traffic.settle();
    // The module's configuration names all three servers and stays in use.
    await writer.applyClusterXml(without(xml, 's2'), 'cluster', true);
    await alerted(farm, 's2', /^cluster\.removed$/);
    await farm.settled(['s1', 's3']);
    assert.deepEqual(await served(traffic), ['s1', 's3']);
    assert.deepEqual(
      (await removed.status()).modules.map(({ state }) => state),
      ['STOP'],
    );
    await assert.rejects(removed.command('invisible', 'start'), coded('HF-AGENT-016'));

    // The server is now a new node of the cluster with its own id, and its agent has restarted.
    await writer.applyClusterXml(xml, 'cluster', true);
    await farm.cluster.until(
      's2 to be in the cluster again',
      ([status]) =>
        status?.alerts.length === 0 && status.peers.every(({ reach }) => reach !== 'silent'),
      [farm.host('s2')],
    );
    await removed.command('invisible', 'start');
    await farm.settled(all);
  });

  test('one that was never told learns of it, whatever its own file says', async () => {
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    const writer = farm.cluster.client(farm.host('s1'));
    const own = farm.cluster.client(farm.host('s3'));
    const xml = await writer.clusterXml();
    // Changes the file on one server, as if it had been edited by hand. The other servers get it
    // from there.
    await writer.applyClusterXml(without(xml, 's3'), 'node');
    await alerted(farm, 's3', /^cluster\.removed$/);
    await farm.settled(['s1', 's2']);
    await own.applyClusterXml(xml.replace('<lans>', '<lans><!-- mine -->'), 'node');
    assert.deepEqual(await served(traffic), ['s1', 's2']);
  });

  test('one that is off is named; taken out all the same, it does not serve when it returns', async () => {
    const writer = farm.cluster.client(farm.host('s1'));
    const xml = await writer.clusterXml();
    await farm.lab.power('s2');
    await farm.settled(['s1']);
    await assert.rejects(writer.applyClusterXml(without(xml, 's2')), coded('HF-CLUSTER-023'));
    assert.equal(await writer.clusterXml(), xml);
    await writer.applyClusterXml(without(xml, 's2'), 'cluster', true);
    const traffic = await Traffic.start(farm, { timeoutMs: 900 });
    await traffic.settle();
    await farm.lab.boot('s2');
    await farm.cluster.startAgent(farm.host('s2'));
    await alerted(farm, 's2', /^cluster\.removed$/);
    await delay(1000);
    const phase = await traffic.mark();
    assert.deepEqual(Object.keys(phase.servers), ['s1'], JSON.stringify(phase));
  });
});
