/** Tests applications that do not start: a swap goes back, the last server keeps trying, and a refusal waits. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Takeover } from '../../../src/core/history/takeover-timing.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const unlimited = (xml: string): string => xml.replace(/ maxloop="\d+" loop_interval="24h"/, '');
const fails = 'echo starting; echo the port is taken >&2; exit 1';
const refuses = 'echo Install the licence. >&2; exit 78';

/** Sets what the start script of a module does first. */
const setFault = (host: Host, name: string, fault: string): void =>
  host.writeFile(`/run/fault.${name}`, `${fault}\n`);

function addHook(host: Host, name: string, script: string): void {
  const file = `/etc/holdfast/modules/${name}/bin/${script}`;
  setFault(host, name, '');
  host.writeFile(file, host.readFile(file).replace('\n', `\n. /run/fault.${name}\n`), 0o755);
}

describe('an application that does not start', { skip, timeout: 400_000 }, () => {
  let pair: Pair;
  before(async () => {
    pair = await Pair.up({ edit: unlimited });
    for (const host of [pair.a, pair.b]) addHook(host, module, 'start_prim');
    await pair.ready();
  });
  after(async () => pair?.down());

  const cli = (host: Host, ...words: string[]) => pair.cluster.cli(host, words);
  const alertIs = (host: Host, id: string, wanted: RegExp) =>
    eventually(`the alert ${id} to match ${wanted}`, async () => {
      const { alerts } = await pair.cluster.client(host).status();
      const alert = alerts.find((one) => one.id === `module.${id}`);
      return (
        wanted.test(alert === undefined ? 'none' : `${alert.severity} ${alert.message}`) || null
      );
    });
  async function assertServes(host: Host): Promise<void> {
    const ask = `exec 3<>/dev/tcp/${pair.lab.vip(1)}/1080`;
    await pair.lab.host('wit').exec(['timeout', '20', 'bash', '-c', ask]);
    await pair.becomes(host, 'PRIM Ready');
    await pair.settled();
  }

  test('a swap goes back and fails with the last lines, on either server', async () => {
    const { a, b } = pair;
    setFault(b, module, fails);
    for (const host of [a, b]) {
      await assert.rejects(
        cli(host, 'swap', module),
        /HF-MIRROR-046.*runs on s1 again.*starting \| the port is taken/,
      );
      await assertServes(a);
      const path = `/modules/${module}/takeovers`;
      const [last]: Takeover[] = await pair.cluster.client(a).ask({ method: 'GET', path });
      assert.match(last?.parts[0]?.text ?? '', /moved to s2, and did not start there/);
    }
    await alertIs(b, 'db.failing', /^critical .*a takeover would probably fail/);
  });

  test('a swap goes back if the directory cannot be mounted there', async () => {
    const { a, b } = pair;
    setFault(b, module, '');
    await cli(b, 'start', module);
    await b.exec(['mount', '--bind', '/dev/null', '/dev/fuse']);
    await assert.rejects(cli(a, 'swap', module), /HF-MIRROR-046.*runs on s1 again.*mounting over/);
    await assertServes(a);
    await cli(a, 'verify', module);
    await b.exec(['umount', '/dev/fuse']);
    await cli(b, 'start', module);
  });

  test('a refusal does not last if the engine has died under the script', async () => {
    const { a, b } = pair;
    await pair.settled();
    const outlivesMount = `: >/run/began; while stat -f ${dir} >/dev/null; do sleep 0.02; done`;
    setFault(a, module, `: >/run/fault.${module}; ${outlivesMount}; ${refuses}`);
    const restart = cli(a, 'restart', module).catch(() => undefined);
    await a.exec(['timeout', '30', 'sh', '-c', 'until [ -e /run/began ]; do sleep 0.05; done']);
    // Each of its two processes would replace the other.
    for (const signal of ['SIGSTOP', 'SIGKILL'] as const) a.kill(/holdfast-replica/, signal);
    await restart;
    await assertServes(b);
    await cli(b, 'swap', module);
    await assertServes(a);
  });

  test('after `swap nosync`, it goes back with `start`', async () => {
    const { a, b } = pair;
    setFault(b, module, refuses);
    await assert.rejects(cli(a, 'swap', 'nosync', module), /-H s1` brings it back.*licence/);
    await cli(a, 'start', module);
    await pair.becomes(a, 'PRIM Ready');
    await assertServes(a);
    for (const host of [a, b]) {
      await assert.rejects(cli(host, 'swap', module), /s2 would not become primary.*licence/);
    }
    setFault(b, module, '');
    await cli(b, 'start', module);
    await cli(a, 'swap', module);
    await assertServes(b);
  });

  test('the last server keeps trying, or waits after a refusal, in all modes', async () => {
    const { a, b, cluster, lab } = pair;
    await cli(a, 'stop', module);
    await cli(b, 'stop', module);
    await cluster.install('one', 'modules/light', (xml) => xml, [b]);
    // The templates have no application, so the port of the agent's API stands in for one.
    const farm = (xml: string) =>
      setMacros(xml, { VIP: lab.vip(2) }).replace('port="%PORT%"', 'port="9453"');
    await cluster.install('many', 'modules/farm', farm, [b]);
    for (const name of ['one', 'many']) addHook(b, name, 'start_both');
    const play = async (name: string): Promise<void> => {
      const status = () => cluster.client(b).module(name);
      setFault(b, name, refuses);
      await assert.rejects(cli(b, 'start', name), /HF-CLI-037/);
      await alertIs(b, `${name}.operator`, /^critical .*Install the licence\. .*holdfast start/);
      assert.equal((await status()).loopCount, 0);
      setFault(b, name, fails);
      await assert.rejects(cli(b, 'start', name), /HF-CLI-037/);
      await alertIs(b, `${name}.failing`, /^critical .*will try again.*the port is taken/);
      setFault(b, name, '');
      await eventually(
        `${name} to serve`,
        async () => (await status()).readiness === 'Ready' || null,
        60_000,
      );
      await alertIs(b, `${name}.failing`, /^none$/);
    };
    await Promise.all([module, 'one', 'many'].map(play));
    await cli(a, 'start', module);
    await assertServes(b);
  });
});
