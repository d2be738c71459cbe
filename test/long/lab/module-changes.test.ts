/** Tests mirrors that are installed in different orders, and the reduction of a mirror to one server. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('changes of the modules of two servers', { skip, timeout: 300_000 }, () => {
  let pair: Pair;

  before(async () => {
    pair = await Pair.up();
    await pair.ready();
  });
  after(async () => pair?.down());

  const cli = (host: Host, ...words: string[]): Promise<string> => pair.cluster.cli(host, words);
  const alerts = async (host: Host): Promise<string> =>
    (await pair.cluster.client(host).status()).alerts.map(({ message }) => message).join('\n');

  async function install(name: string, number: number, host: Host, port = ''): Promise<void> {
    await host.exec(['mkdir', '-p', `/run/${name}`]);
    const macros = {
      VIP4: pair.lab.vip(number),
      VIP6: pair.lab.vip(number, 6),
      DIR: `/run/${name}`,
      PORTS: `${number}0`,
      TOOL: toolPath(),
    };
    const edit = (xml: string): string => setMacros(xml, macros).replace('<rfs ', `<rfs ${port} `);
    await pair.cluster.install(name, 'test/fixtures/modules/lab_pair', edit, [host]);
  }

  test('mirrors find each other whatever the order of their installation', async () => {
    await install('one', 2, pair.a);
    await install('two', 3, pair.a);
    // Once the other server reports this difference, it has heard of both modules.
    const xml = `/etc/holdfast/modules/${module}/conf/userconfig.xml`;
    const client = pair.cluster.client(pair.a);
    const usual = pair.a.readFile(xml);
    await client.applyConfig(module, usual.replace('maxloop="3"', 'maxloop="4"'));
    await eventually('the greeting', async () =>
      /different configuration/.test(await alerts(pair.b)) ? true : null,
    );
    await client.applyConfig(module, usual);
    await install('two', 3, pair.b);
    await install('one', 2, pair.b);
    await cli(pair.b, 'start', 'two');
    await cli(pair.a, 'prim', 'two');
    await eventually('the secondary', async () => {
      const { state, readiness } = await pair.cluster.client(pair.b).module('two');
      return state === 'SECOND' && readiness === 'Ready' ? true : null;
    });
    await cli(pair.a, 'stop', 'two', '-H', '*');
  });

  test('ports that differ raise an alert, and the start is refused with the remedy', async () => {
    await install('one', 2, pair.b, 'port="5700"');
    const said = /HF-MIRROR-014.*port 5604 here, but port 5700 on s2[^]*<rfs port=/;
    await eventually('the alert', async () => (said.test(await alerts(pair.a)) ? true : null));
    await assert.rejects(cli(pair.a, 'start', 'one'), said);
    await install('one', 2, pair.a, 'port="5700"');
    await eventually('its end', async () => (/HF-MIRROR/.test(await alerts(pair.a)) ? null : true));
    for (const name of ['one', 'two']) await cli(pair.a, 'module', 'uninstall', name, '-H', '*');
  });

  test('a mirror becomes a light module with its scripts, as the manual describes', async () => {
    const { a } = pair;
    await cli(a, 'stop', module, '-H', 's2');
    await cli(a, 'module', 'uninstall', module, '-H', 's2');
    const file = `/etc/holdfast/modules/${module}/conf/userconfig.xml`;
    const light = a
      .readFile(file)
      .replace('mode="mirror"', 'mode="light"')
      .replace(/<heart [^]*?(<ready [^>]*>)\s*<\/heart>/, '$1');
    a.writeFile(file, light);
    await cli(a, 'confcheck', module);
    await cli(a, 'stop', module);
    await cli(a, 'config', module);
    await cli(a, 'start', module);
    await cli(a, 'cluster', 'remove', 's2');
    await pair.becomes(a, 'UP Ready');
    const runs = (): boolean => a.processes().some(({ command }) => / tcp=1080 /.test(command));
    assert.ok(runs());
    await cli(a, 'stop', module);
    assert.ok(!runs());
  });
});
