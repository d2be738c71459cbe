/**
 * Tests several modules on the same two servers: mirrors that take over from each other, one of
 * them without data, and a farm.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { type LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { dir, module as first, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

/** For each module, the number of its virtual IP and the first digits of its ports. */
const places = { [first]: [1, 10], second: [2, 20], address: [3, 30], web: [4, 40] } as const;
type Name = keyof typeof places;
const folders: Readonly<Partial<Record<Name, string>>> = {
  second: '/run/more',
  address: '/run/plain',
};

describe('several modules on two servers', { skip, timeout: 300_000 }, () => {
  let mirror: Pair;
  let lab: Lab;
  let cluster: LabCluster;
  let a: Host;
  let b: Host;

  const home = (xml: string, server: string): string =>
    xml.replace('mode="mirror"', `mode="mirror" defaultprim="${server}"`);

  const install = (name: Name, folder: string, edit: (xml: string) => string): Promise<void> => {
    const [vip, ports] = places[name];
    const macros = {
      VIP4: lab.vip(vip),
      VIP6: lab.vip(vip, 6),
      DIR: folders[name] ?? '',
      PORTS: String(ports),
      TOOL: toolPath(),
    };
    const path = `test/fixtures/modules/${folder}`;
    return cluster.install(name, path, (xml) => edit(setMacros(xml, macros)));
  };

  before(async () => {
    mirror = await Pair.up({
      edit: (xml) => home(xml, 's1'),
      mount: async (_, host) => {
        for (const folder of [dir, ...Object.values(folders)]) await host.keep(folder);
      },
    });
    ({ lab, cluster, a, b } = mirror);
    await install('second', 'lab_pair', (xml) => home(xml, 's2'));
    await install('address', 'lab_pair', (xml) =>
      xml
        .replace(/<rfs[^]*<\/rfs>/, '')
        .replace('</user>', '</user><check><module name="web"/></check>'),
    );
    await install('web', 'lab_farm', (xml) =>
      xml
        .replace('boot="off"', 'boot="auto"')
        .replace(/<group name="shares">[^]*(?=<\/loadbalancing_list>)/, ''),
    );
  });
  after(async () => mirror?.down());

  const becomes = (host: Host, name: Name, wanted: string): Promise<true> =>
    eventually(
      `${name} of ${host.name} to be ${wanted}`,
      async () => {
        const { state, readiness } = await cluster.client(host).module(name);
        return `${state} ${readiness}` === wanted ? true : null;
      },
      60_000,
    );

  /** Returns the names of the servers that answer clients of a module. */
  const answerers = async (name: Name): Promise<readonly string[]> => {
    const [vip, ports] = places[name];
    const clients = { count: 20, intervalMs: 20, timeoutMs: 100 };
    const load = await lab.load({
      kind: 'tcp',
      server: lab.vip(vip),
      port: 100 * ports + 80,
      ...clients,
    });
    try {
      const { servers } = await load.until(({ answers }) => answers > 200, 20_000);
      return Object.keys(servers).toSorted();
    } finally {
      await load.stop();
    }
  };

  test('each mirror is where it belongs, the farm on both', async () => {
    await cluster.startModule('web');
    // The farm must be stable before the mirror that depends on it gets the `prim` command, which
    // would be refused otherwise.
    await cluster.settled('web', [a, b]);
    for (const name of [first, 'second', 'address']) await cluster.startModule(name);
    await cluster.client(a).prim(first, false);
    await cluster.client(b).prim('second', false);
    await cluster.client(a).prim('address', false);
    for (const [prim, second, name] of [
      [a, b, first],
      [b, a, 'second'],
      [a, b, 'address'],
    ] as const) {
      await becomes(prim, name, 'PRIM Ready');
      await becomes(second, name, 'SECOND Ready');
      assert.deepEqual(await answerers(name), [prim.name]);
    }
    assert.deepEqual(await answerers('web'), ['s1', 's2']);
  });

  test('a server that loses its power: the other one has them all', async () => {
    await a.power();
    for (const name of [first, 'second', 'address'] as const) {
      await becomes(b, name, 'ALONE Ready');
      assert.deepEqual(await answerers(name), ['s2']);
    }
    assert.deepEqual(await answerers('web'), ['s2']);
  });

  test('it comes back, and each is where it belongs again', async () => {
    await mirror.boot(a);
    await becomes(a, first, 'PRIM Ready');
    await becomes(b, first, 'SECOND Ready');
    await becomes(a, 'second', 'SECOND Ready');
    await becomes(a, 'address', 'SECOND Ready');
    await cluster.settled('web', [a, b]);
  });

  test('a mirror that needs the farm goes where that runs', async () => {
    const [to, from] = (await answerers('address'))[0] === a.name ? [b, a] : [a, b];
    await cluster.client(from).command('web', 'stop');
    await becomes(to, 'address', 'PRIM Ready');
    await becomes(from, 'address', 'SECOND Ready');
    assert.deepEqual(await answerers('address'), [to.name]);
  });
});
