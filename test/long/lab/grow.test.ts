/**
 * Tests a single server as it grows: it changes its name and its address, a second server joins, and the module
 * becomes a mirror with the data that it has. docs/operate/cluster.md describes these steps.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { addWitness } from '../../../src/lab/witness.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const file = '/run/data/lines';
const userconfig = '/etc/holdfast/modules/app/conf/userconfig.xml';

describe('a server that is alone at first', { skip, timeout: 300_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let a: Host;
  let b: Host;

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'wit'], clients: 0 });
    cluster = await LabCluster.start(lab, {}, ['s1']);
    [a, b] = [lab.host('s1'), lab.host('s2')];
    await sh(a, 'mkdir /run/data');
    await cluster.install('app', 'test/fixtures/modules/lab_single', {}, [a]);
    await cli(a, 'start', 'app');
    await becomes(a, 'UP Ready');
  });
  after(async () => lab?.down());

  const cli = (host: Host, ...words: string[]): Promise<string> => cluster.cli(host, words);
  const sh = async (host: Host, script: string): Promise<string> =>
    (await host.exec(['sh', '-c', script])).stdout;
  const lines = async (host: Host): Promise<string[]> =>
    (await sh(host, `cat ${file}`)).trimEnd().split('\n');
  const becomes = (host: Host, wanted: string): Promise<true> => {
    let last = '';
    return eventually(`${host.name} to be ${wanted}`, async () => {
      const { state, readiness, why } = await cluster.client(host).module('app');
      last = `${state} ${readiness}: ${why.join()}`;
      return last.startsWith(`${wanted}:`) ? true : null;
    }).catch(async (error: unknown) => {
      throw new Error(`${String(error)}: ${last}\n${await cluster.story()}`);
    });
  };
  /** Returns the name and the addresses that cluster.xml has for the only server. */
  const place = async (): Promise<string> => {
    const { nodes } = await cluster.client(a).clusterStatus();
    return nodes.map(({ node, addrs }) => [node, ...addrs.map(({ addr }) => addr)].join()).join();
  };

  test('follows its host name when its agent starts, and its address at any time', async () => {
    assert.equal(await place(), `s1,${a.address()}`);
    const process = await sh(a, 'cat /run/app.pid');
    await sh(a, 'hostname shop.example.org');
    assert.equal(a.kill(agentCommand), 1);
    await eventually('the new name', async () =>
      (await place().catch(() => '')) === `shop,${a.address()}` ? true : null,
    );
    await addWitness(cluster, lab.host('wit'));
    const device = a.device();
    await sh(
      a,
      `ip addr add 10.50.0.77/16 dev ${device} && ip addr del ${a.address()}/16 dev ${device}`,
    );
    // The kernel removes the second address of a network together with the first one.
    await sh(a, `ip addr replace 10.50.0.77/16 dev ${device}`);
    await eventually('the new address', async () =>
      (await place()) === 'shop,10.50.0.77' ? true : null,
    );
    // Nothing of this concerns the application.
    assert.equal(await sh(a, 'cat /run/app.pid'), process);
    await becomes(a, 'UP Ready');
  });

  test('becomes the primary of a mirror by one attribute, with the data that it has', async () => {
    const { joinLine } = await cluster.client(a).issueToken();
    assert.match(joinLine, /^holdfast cluster join 10\.50\.0\.77:9453 /);
    await cli(b, ...joinLine.split(' ').slice(1), '--node', 's2');
    await cluster.startAgent(b);
    await sh(b, 'mkdir /run/data');
    await cli(a, 'stop', 'app');
    const before = await lines(a);
    await sh(a, `sed -i 's/mode="light"/mode="mirror"/' ${userconfig}`);
    await cli(a, 'config', 'app');
    await cli(a, 'module', 'copy', 'app');
    // The empty server is started first, and may not become primary.
    await cli(b, 'start', 'app');
    await cli(a, 'start', 'app');
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    const count = before.length + 5;
    await eventually('the application to continue on both disks', async () =>
      (await lines(b)).length >= count ? true : null,
    );
    const wanted = Array.from({ length: count }, (_, index) => String(index + 1));
    for (const host of [a, b]) assert.deepEqual((await lines(host)).slice(0, count), wanted);
    await cli(a, 'swap', 'app');
    await becomes(b, 'PRIM Ready');
    await becomes(a, 'SECOND Ready');
  });
});
