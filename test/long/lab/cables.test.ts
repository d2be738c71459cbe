/** Tests servers that lose a link to the clients while their heartbeats pass, and a mirror that depends on another. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { dir, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

/**
 * The number of each module's virtual IP. db replicates through the cable of the clients, and the other mirrors on the
 * second network. intf has a monitor for that cable. The mirror two and the farm web have a further device. app depends
 * on two.
 */
const places = { db: 1, intf: 2, two: 3, app: 4, web: 5 } as const;
type Name = keyof typeof places;
const mirrors = ['db', 'intf', 'two', 'app'] as const;

const check = (monitor: string) => (xml: string) =>
  xml.replace('</user>', `</user><check>${monitor}</check>`);
const side = (inner: string) => (xml: string) =>
  xml.replace('</interface_list>', `<interface name="side">${inner}</interface></interface_list>`);
const edits = {
  intf: check('<intf ident="front" name="eth0" action="wait"/>'),
  two: side('<real_interface><virtual_addr addr="10.60.0.13"/></real_interface>'),
  app: check('<module name="two"><to interval="1s"/></module>'),
  web: side(
    '<virtual_interface type="vmac_invisible"><virtual_addr addr="10.60.0.15"/></virtual_interface>',
  ),
};

const setSide = (host: Host, to: 'up' | 'down') => host.exec(['ip', 'link', 'set', 'far', to]);

describe('cables to the clients', { skip, timeout: 400_000 }, () => {
  let pair: Pair;
  let a: Host;
  let b: Host;

  const status = (host: Host, name: Name) => pair.cluster.client(host).module(name);
  const becomes = (host: Host, name: Name, wanted: string): Promise<true> =>
    eventually(`${name} of ${host.name} to be ${wanted}`, async () => {
      const { state, readiness } = await status(host, name);
      return `${state} ${readiness}` === wanted ? true : null;
    });

  /** Waits until these servers, and no others, answer the clients of a module. */
  const served = (name: Name, ...hosts: Host[]): Promise<true> =>
    eventually(`the clients of ${name} to be served`, async () => {
      const to = { server: pair.lab.vip(places[name]), port: 1000 * places[name] + 80 };
      const load = await pair.lab.load({
        kind: 'tcp',
        ...to,
        count: 20,
        intervalMs: 50,
        timeoutMs: 500,
      });
      try {
        const { servers } = await load.until(({ answers }) => answers > 60, 20_000);
        return Object.keys(servers).toSorted().join() === hosts.map((one) => one.name).join()
          ? true
          : null;
      } finally {
        await load.stop();
      }
    });

  before(async () => {
    pair = await Pair.up({
      lans: 2,
      edit: (xml) => xml.replace('sendtimeout="3s"', 'sendtimeout="30s"'),
      mount: async (_, host) => {
        for (const folder of [dir, '/run/intf', '/run/two', '/run/app']) await host.keep(folder);
        const addr = `10.60.0.${host.name.slice(1)}/24`;
        await host.exec([
          'sh',
          '-ec',
          `ip link add side up type veth peer far; ip address add ${addr} dev side`,
        ]);
        await setSide(host, 'up');
      },
    });
    ({ a, b } = pair);
    const { lab, cluster } = pair;
    await pair.ready();
    for (const name of ['intf', 'two', 'app', 'web'] as const) {
      const at = places[name];
      const macros = {
        VIP4: lab.vip(at),
        VIP6: lab.vip(at, 6),
        DIR: `/run/${name}`,
        PORTS: `${at}0`,
        TOOL: toolPath(),
      };
      await cluster.install(
        name,
        `test/fixtures/modules/lab_${name === 'web' ? 'farm' : 'pair'}`,
        (xml) =>
          edits[name](setMacros(xml, macros))
            .replace('<heartbeat name="net1"', '<heartbeat name="net1"/><heartbeat name="net2"')
            .replace(/<group name="shares">[^]*(?=<\/loadbalancing_list>)/, ''),
      );
      await cluster.startModule(name);
      if (name === 'web') continue;
      await cluster.client(a).prim(name, false);
      await becomes(a, name, 'PRIM Ready');
      await becomes(b, name, 'SECOND Ready');
    }
    await served('web', a, b);
  });
  after(async () => pair?.down());

  test('the cable of the primary is pulled, with the witness behind it: the other server serves', async () => {
    const writer = await pair.writer(a);
    await pair.lab.unplug(a.name, 0);
    for (const name of [...mirrors, 'web'] as const) await served(name, b);
    await pair.assertWritten(b, writer.last());
    for (const name of ['intf', 'two', 'app'] as const) await becomes(a, name, 'SECOND Ready');
    const { stdout } = await b.exec(['holdfast', 'why', 'two']);
    assert.match(stdout, /s1 had no link on eth0/);
    const alerts = async () => (await pair.cluster.client(a).status()).alerts.map(({ id }) => id);
    assert.deepEqual(
      (await alerts()).filter((id) => id.endsWith('.unfit')),
      ['module.intf.unfit'],
    );
    await pair.lab.heal();
    for (const name of mirrors) await becomes(b, name, 'PRIM Ready');
    await eventually('the alerts to end', async () =>
      (await alerts()).some((id) => /\.(link|unfit|arbiter)$/.test(id)) ? null : true,
    );
  });

  test('both servers lose one of two links: nothing moves, and the other network is served', async () => {
    const epoch = async () => (await status(b, 'two')).pair?.record?.epoch;
    const begun = await epoch();
    for (const host of [a, b]) await setSide(host, 'down');
    await delay(3000);
    await served('two', b);
    await served('web', a, b);
    assert.equal(await epoch(), begun);
  });

  test('one of them gets it back: it serves all clients of the modules that use it', async () => {
    await setSide(a, 'up');
    for (const name of ['two', 'app', 'web'] as const) await served(name, a);
    await served('db', b);
    await setSide(b, 'up');
    await served('web', a, b);
  });

  test('a mirror that depends on another one follows it after a power failure, with its data', async () => {
    for (const name of ['two', 'app'] as const) await becomes(b, name, 'SECOND Ready');
    await a.exec(['sh', '-ec', 'echo kept >/run/app/one; sync /run/app/one']);
    await a.power();
    await served('app', b);
    assert.equal((await b.exec(['cat', '/run/app/one'])).stdout, 'kept\n');
  });

  test('it also follows to a server that first needs its data', async () => {
    await b.exec(['sh', '-ec', 'echo later >/run/app/one; sync /run/app/one']);
    await pair.boot(a);
    await becomes(a, 'two', 'SECOND Ready');
    await pair.cluster.client(a).command('app', 'stop');
    await pair.cluster.client(b).command('two', 'stop');
    await becomes(b, 'app', 'WAIT NotReady');
    await pair.cluster.client(a).command('app', 'start');
    await served('app', a);
    assert.equal((await a.exec(['cat', '/run/app/one'])).stdout, 'later\n');
  });
});
