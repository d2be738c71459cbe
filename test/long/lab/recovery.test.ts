/** Tests the recovery ladder on real servers: the same steps in every mode, and reboots that are counted. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { NodeStatus } from '../../../src/contract/agent.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const folder = 'test/fixtures/modules/lab_ladder';

/** Takes the place of every command that could reboot a server. */
const standIn = '/srv/reboot';
const env = { HOLDFAST_REBOOT_WITH: standIn };
const asked = '/run/asked';

const rebooted = (host: Host) =>
  eventually('the server to be asked to reboot', async () =>
    host.exists(asked) && host.readFile(asked).startsWith('reboot\n') ? true : null,
  );

/** Starts an application that needs a reboot when it is broken. */
async function startApp(cluster: LabCluster, host: Host): Promise<void> {
  host.writeFile(standIn, `#!/bin/sh\necho "$1" >>${asked}\n`, 0o755);
  const edit = (xml: string): string =>
    xml
      .replace('maxloop="1"', 'automatic_reboot="on"')
      .replace('action="restart" repair="mend"', 'action="reboot"')
      .replace('<check>', '<reboot max="2" within="24h" grace="20s"/><check>');
  await cluster.install('app', folder, edit, [host]);
  await cluster.startModule('app', [host]);
}

describe('the ladder', { skip, timeout: 300_000 }, () => {
  let pair: Pair;
  const heart = '<heart><heartbeat name="net1"/></heart>';
  before(async () => {
    pair = await Pair.up({ folder, agent: { env } });
  });
  after(async () => pair?.down());

  /** Breaks the application for good, and returns the steps that follow until the module stops. */
  async function steps(mode: string): Promise<readonly string[]> {
    const { cluster, a } = pair;
    const client = cluster.client(a);
    const xml = a.readFile(`/etc/holdfast/modules/${module}/conf/userconfig.xml`);
    const changed = xml
      .replace(heart, '')
      .replace(/mode="\w+"/, `mode="${mode}"`)
      // Only a mirror has to name the networks between its two servers.
      .replace('<check>', mode === 'mirror' ? `${heart}<check>` : '<check>');
    await client.applyConfig(module, changed);
    if (mode === 'mirror') await client.prim(module, false);
    else await client.command(module, 'start');
    const last = (await client.events({ limit: 1 })).at(-1)?.seq ?? 0;
    a.writeFile('/run/broken.db', '');
    await pair.becomes(a, 'STOP NotReady');
    await a.exec(['rm', '/run/broken.db']);
    const told = await client.events({ after: last, limit: 1000 });
    return told.flatMap(({ kind, text }) => {
      if (kind !== 'check') return [];
      if (/bin\/mend done/.test(text)) return ['repair'];
      return /^Action (\w+) called/.exec(text)?.[1] ?? [];
    });
  }

  test('is alike in three modes', async () => {
    const expected = ['repair', 'restart', 'stop'];
    for (const mode of ['light', 'farm', 'mirror']) {
      assert.deepEqual(await steps(mode), expected, mode);
    }
  });

  test('ends with a reboot only after a mirror has moved to the other server', async () => {
    const { cluster, a, b: other } = pair;
    // The module of the test before is a mirror, which only the first server knows so far.
    const xml = a.readFile(`/etc/holdfast/modules/${module}/conf/userconfig.xml`);
    await cluster.client(other).applyConfig(module, xml);
    await cluster.client(a).prim(module, false);
    await cluster.client(other).command(module, 'start');
    await pair.becomes(a, 'PRIM Ready');
    await startApp(cluster, a);
    a.writeFile('/run/broken.app', '');
    await rebooted(a);
    assert.equal(await pair.shown(a), 'STOP NotReady');
    assert.equal(await pair.shown(other), 'ALONE Ready');
  });
});

describe('reboots', { skip, timeout: 300_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let host: Host;

  before(async () => {
    lab = await Lab.up({ hosts: ['s1'], clientAddresses: 10 });
    cluster = await LabCluster.start(lab, {}, ['s1'], { env });
    host = lab.host('s1');
    await startApp(cluster, host);
  });
  after(async () => lab?.down());

  const until = (what: string, isDone: (status: NodeStatus) => boolean) =>
    cluster.until(what, ([status]) => status !== undefined && isDone(status));
  const is = (shown: string) =>
    until(`the application to be ${shown}`, ({ modules: [app] }) =>
      `${app?.state} ${app?.readiness}`.startsWith(shown),
    );
  const says = (text: RegExp) =>
    until(`an alert ${text}`, ({ alerts }) => alerts.some(({ message }) => text.test(message)));
  async function restart(): Promise<void> {
    await host.power();
    await host.boot();
    await cluster.startAgent(host);
  }

  /** The service manager ends the agent first. */
  async function rebootOrderly(): Promise<void> {
    await rebooted(host);
    cluster.daemons.get('s1')?.kill('SIGTERM');
    await eventually('the agent to end', async () =>
      host.processes().some(({ command }) => command.includes('agent.js')) ? null : true,
    );
    await restart();
  }

  test('three causes and max="2": two reboots, and then a stop', async () => {
    const why =
      /^restarted by Holdfast at \d\d:\d\d: script\.app is down, bin\/look: it is broken$/;
    // The power is pulled after the record, while the application still stops.
    host.writeFile('/run/slow', '');
    host.writeFile('/run/broken.app', '');
    await says(/^this server reboots: script\.app is down/);
    await eventually('the record on disk', async () => {
      const file = '/var/lib/holdfast/reboots.json';
      return host.exists(file) && host.readFile(file).includes('it is broken') ? true : null;
    });
    assert.equal(host.exists(asked), false);
    await restart();
    // It starts again although boot="off", because nobody had stopped it.
    await is('UP Ready');
    await says(why);
    assert.match((await cluster.client(host).why('app')).join('\n'), new RegExp(why.source, 'm'));

    host.writeFile('/run/broken.app', '');
    await rebootOrderly();
    await is('UP Ready');
    await says(why);

    host.writeFile('/run/broken.app', '');
    await says(/app is stopped, and this server does not reboot: 2 reboots did not help/);
    await is('STOP NotReady');
    assert.equal(host.exists(asked), false);
  });

  test('an order begins a new count, and a new agent continues with the reboot', async () => {
    await host.exec(['rm', '-f', '/run/broken.app']);
    await cluster.client(host).command('app', 'start');
    await until('no alert', ({ alerts }) => alerts.length === 0);
    host.writeFile('/run/slow', '');
    host.writeFile('/run/broken.app', '');
    await says(/^this server reboots/);
    assert.equal(host.kill(/^\S*node \S*\/agent\.js/), 1);
    await host.exec(['rm', '/run/slow']);
    await rebootOrderly();
    await is('UP Ready');
  });
});

describe('a start at boot', { skip, timeout: 120_000 }, () => {
  let lab: Lab;
  before(async () => {
    lab = await Lab.up({ hosts: ['s1'], clientAddresses: 10 });
  });
  after(async () => lab?.down());

  test('is repeated if it fails, and does not follow a stop when only the agent starts again', async () => {
    const cluster = await LabCluster.start(lab, {}, ['s1']);
    const host = lab.host('s1');
    const is = (shown: string) =>
      cluster.until(`the application to be ${shown}`, ([status]) => {
        const app = status?.modules[0];
        return `${app?.state} ${app?.readiness}` === shown;
      });
    const edit = (xml: string): string => xml.replace('boot="off"', 'boot="on"');
    await cluster.install('app', folder, edit, [host]);
    const prestart = '/etc/holdfast/modules/app/bin/prestart';
    host.writeFile(prestart, '#!/bin/sh\n[ -e /run/mounted ]\n', 0o755);
    await host.power();
    await host.boot();
    await cluster.startAgent(host);
    await cluster.until('an alert', ([status]) =>
      (status?.alerts ?? []).some(({ id }) => id === 'module.app.start'),
    );
    host.writeFile('/run/mounted', '');
    await is('UP Ready');
    await cluster.client(host).command('app', 'stop');
    assert.equal(host.kill(/^\S*node \S*\/agent\.js/), 1);
    await is('STOP NotReady');
    const told = await cluster.client(host).events({ limit: 1000 });
    assert.equal(told.filter(({ text }) => text === 'start at boot').length, 1);
  });
});
