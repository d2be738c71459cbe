/**
 * Tests a copy of a server that is started beside the original: a clone, or a restored snapshot. It
 * has the same name, keys and stored state.
 */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { addWitness } from '../../../src/lab/witness.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('a copy of a server', { skip, timeout: 300_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let [a, b, copy]: Host[] = [];
  let load: LoadGenerator;

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'wit', 'copy'], lans: 1, clientAddresses: 10 });
    cluster = await LabCluster.start(lab, {}, ['s1', 's2']);
    [a, b] = cluster.hosts;
    copy = lab.host('copy');
    await addWitness(cluster, lab.host('wit'));
    // Has no replicated directories, because the test only checks which server is serving.
    const TOOL = toolPath();
    await cluster.install('db', 'test/fixtures/modules/lab_pair', (xml) =>
      setMacros(xml, { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), TOOL, DIR: '/run' }).replace(
        /<rfs[^]*<\/rfs>/,
        '',
      ),
    );
    await cluster.install('web', 'test/fixtures/modules/lab_farm', (xml) =>
      setMacros(xml, { VIP4: lab.vip(2), VIP6: lab.vip(2, 6), TOOL, PORTS: '20' }).replaceAll(
        /<host name="s3".*\/>/g,
        '',
      ),
    );
    await cluster.startModule('web');
    await cluster.startModule('db');
    await cluster.client(host(a)).prim('db', false);
    await becomes(a, 'db', 'PRIM Ready');
    await becomes(b, 'db', 'SECOND Ready');
    const server = lab.vip(1);
    load = await lab.load({
      kind: 'tcp',
      server,
      port: 1080,
      count: 10,
      intervalMs: 50,
      timeoutMs: 100,
    });
    await load.until(({ clientsByServer }) => clientsByServer['s1'] === 10, 20_000);
  });
  after(async () => lab?.down());

  const host = (one: Host | undefined): Host => one ?? assert.fail();
  const shown = async (one: Host | undefined, module: string): Promise<string> => {
    const { state, readiness } = await cluster.client(host(one)).module(module);
    return `${state} ${readiness}`;
  };
  const becomes = (one: Host | undefined, module: string, wanted: string): Promise<true> => {
    let last = '';
    return eventually(`${module} of ${host(one).name} to be ${wanted}`, async () => {
      last = await shown(one, module).catch(String);
      return last === wanted ? true : null;
    }).catch(async (error: unknown) => {
      const why = await cluster.client(host(one)).why(module).catch(String);
      throw new Error(`${String(error)}: ${last}\n${String(why)}`);
    });
  };
  const alerts = async (one: Host | undefined): Promise<string> =>
    (await cluster.client(host(one)).status()).alerts.map(({ message }) => message).join('\n');
  const epoch = async (): Promise<number> =>
    (await cluster.client(host(a)).module('db')).pair?.record?.epoch ?? 0;

  test('with another address takes no part: neither mirror, nor farm, nor a word to the others', async () => {
    const before = await epoch();
    for (const folder of ['/etc/holdfast', '/var/lib/holdfast/modules']) {
      cpSync(host(a).path(folder), host(copy).path(folder), { recursive: true });
    }
    await cluster.startAgent(host(copy));
    await eventually('the copy to say so', async () =>
      /HF-AGENT-014.*cluster\.xml gives for s1/.test(await alerts(copy)) ? true : null,
    );
    // Longer than it takes to replace a lost primary or a missing member.
    await new Promise((resolve) => setTimeout(resolve, 3000));
    assert.equal(await shown(copy, 'db'), 'STOP NotReady');
    assert.equal(await shown(copy, 'web'), 'STOP NotReady');
    await assert.rejects(cluster.cli(host(copy), ['start', 'web']), /HF-AGENT-014/);
    await assert.rejects(cluster.cli(host(copy), ['prim', 'db']), /HF-AGENT-014/);
    assert.match(await cluster.cli(host(copy), ['why', 'db']), /HF-AGENT-014/);
    assert.equal(await shown(a, 'db'), 'PRIM Ready');
    assert.equal(await shown(b, 'db'), 'SECOND Ready');
    assert.equal(await epoch(), before);
  });

  test('with the same address: it begins by itself, asks at the arbiter, and is told to wait', async () => {
    // Puts the copy into a separate network, from which it only reaches the arbiter.
    for (const other of ['s1', 's2', ...lab.summary().clients]) await lab.cut('copy', other);
    await cluster.client(host(copy)).command('web', 'stop');
    const quiet = 'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore';
    await host(copy).exec(['sh', '-c', quiet]);
    await host(copy).exec(['ip', 'addr', 'add', `${host(a).address()}/32`, 'dev', 'lo']);
    await becomes(copy, 'db', 'WAIT NotReady');
    await eventually('the primary to say so', async () =>
      /another server has the name s1, and has been told to wait/.test(await alerts(a))
        ? true
        : null,
    );
    assert.match(await cluster.cli(host(copy), ['why', 'db']), /HF-MIRROR-170/);
    assert.equal(await shown(a, 'db'), 'PRIM Ready');
    assert.equal(await shown(b, 'db'), 'SECOND Ready');
    const stats = await load.stop();
    assert.deepEqual(Object.keys(stats.clientsByServer), ['s1']);
    assert.equal(stats.doubles, 0);
  });
});
