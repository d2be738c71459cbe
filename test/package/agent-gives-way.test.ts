/** Installs releases whose agent does not come up on a server of a farm, and then one that does. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { eventually } from '../support/lab/support.ts';
import {
  afterCheck,
  assertServed,
  base,
  breakInstalled,
  farmWithClients,
  serving,
  statusOf,
  updateAlert,
  worked,
} from './agent-support.ts';
import {
  DebianLab,
  type DebianServer,
  formCluster,
  nextVersion,
  skip,
  thisVersion,
} from './servers.ts';

const activate = `${base}/installed/libexec/activate`;

describe('a new agent that does not come up', { skip, timeout: 600_000 }, () => {
  let world: DebianLab;
  let server: DebianServer;
  let load: LoadGenerator;
  let good: string;
  let keeper: string;
  const linked = (link: string) => server.sh(`cat ${base}/${link}/release`);

  before(async () => {
    world = await DebianLab.up([{ applications: true }, { applications: true }]);
    server = world.server(1);
    await Promise.all(world.servers.map((each) => each.install()));
    await formCluster(world.server(0), server);
    load = await farmWithClients(world.servers);
    good = await linked('current');
    keeper = await server.property('holdfast', 'MainPID');
    await worked(server, good);
  });
  after(() => world?.down());

  test('one that fails its check is not even started', async () => {
    const { startedWallMs } = await statusOf(server);
    await breakInstalled(server, '9.0.0-check', "throw new Error('no such addon');");
    const { code, said } = await server.attempt(activate);
    assert.equal(code, 0, said);
    assert.match(said, /HF-AGENT-060.*no such addon/);
    assert.equal((await statusOf(server)).startedWallMs, startedWallMs);
    assert.match(await updateAlert(server), new RegExp(`9.0.0-check .* ${good} continues`));
  });

  const faults = [
    ['throws', "throw new Error('broken');", /it ended while it was starting/],
    ['refuses', 'process.exit(64);', /it refused to run/],
    ['hangs', 'setInterval(() => null, 1000);', /it hung/],
    [
      'crashes',
      // The agent adds its listener for this signal in the turn in which it reports that it is ready.
      `process.on('newListener', (name) => name === 'SIGUSR2' && setTimeout(() => process.exit(1), 200));
      await import('./real.js');`,
      /it crashed again and again/,
    ],
  ] as const;
  for (const [name, code, reason] of faults) {
    test(`one that ${name} gives way to the last good one, and costs no connection`, async () => {
      await breakInstalled(server, `9.0.0-${name}`, afterCheck(code));
      await server.sh(activate);
      const look = async (): Promise<string | null> => {
        const message = await updateAlert(server).catch(() => '');
        return message.includes(`9.0.0-${name} `) ? message : null;
      };
      const alert = await eventually('the alert', look, 90_000);
      assert.match(alert, reason);
      assert.match(alert, new RegExp(`${good} continues.*holdfast upgrade agent`));
      assert.equal(await linked('former'), good);
      await assertServed(load);
    });
  }

  test('the next installation tries again, and removes the releases that nothing uses', async () => {
    await worked(server, good);
    const said = await server.install(nextVersion);
    assert.ok(said.includes(`${nextVersion} has taken over from that of ${thisVersion}`), said);
    assert.equal(await updateAlert(server), '');
    assert.equal(await server.property('holdfast', 'MainPID'), keeper);
    const kept = [good, await linked('current')];
    assert.deepEqual((await server.sh(`ls -A ${base}/releases`)).split('\n'), kept);
    await assertServed(load);
  });

  test('activating the same release again, or a reload, changes nothing', async () => {
    const { startedWallMs } = await statusOf(server);
    assert.match(await server.sh(activate), /is running already/);
    await server.sh('systemctl reload holdfast');
    assert.equal((await statusOf(server)).startedWallMs, startedWallMs);
    assert.equal(await linked('former'), good);
  });

  test('the release of the running holdfastd stays, and a broken agent also gives way after a reboot', async () => {
    const last = await linked('current');
    await worked(server, last);
    await breakInstalled(server, '9.0.0-boot', "throw new Error('broken');");
    await server.sh(activate);
    assert.ok((await server.sh(`ls ${base}/releases`)).includes(good));
    await load.stop();
    await server.power();
    await server.boot();
    await serving(world.servers);
    assert.match(await updateAlert(server), new RegExp(`9.0.0-boot .* ${last} continues`));
  });
});
