/** Tests live drills and evacuations with real agents, through the commands that operators type. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { ExplainedDrill } from '../../../src/contract/planned-work.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import {
  agentCommand,
  assertUnharmed,
  eventually,
  everybody,
  Farm,
  skip,
  stopAll,
} from '../../support/lab/support.ts';

const reportsOn = (cluster: LabCluster, host: Host, name: string): Promise<ExplainedDrill[]> =>
  cluster.client(host).ask({ method: 'GET', path: `/modules/${name}/drills?from=own` });

const until = (what: string, isSo: () => Promise<boolean>): Promise<true> =>
  eventually(what, async () => (await isSo().catch(() => false)) || null, 90_000);

describe('planned work on a mirror', { skip, timeout: 900_000 }, () => {
  let pair: Pair;
  const cli = (host: Host, line: string) => pair.cluster.cli(host, line.split(' '));
  const reports = (host: Host) => reportsOn(pair.cluster, host, module);
  const folder = `/etc/holdfast/modules/${module}`;
  const configure = async (from: string, to: string): Promise<void> => {
    const xml = pair.a.readFile(`${folder}/conf/userconfig.xml`).replace(from, to);
    for (const host of [pair.b, pair.a]) await pair.cluster.client(host).command(module, 'stop');
    for (const host of [pair.b, pair.a]) await pair.cluster.client(host).applyConfig(module, xml);
    await pair.cluster.startModule(module);
    await pair.settled();
  };
  let preferring: Promise<void> | undefined;
  const preferFirst = () =>
    (preferring ??= configure('mode="mirror"', 'mode="mirror" boot="on" defaultprim="s1"'));
  const verdictIs = (verdict: string) =>
    until(`the verdict to be ${verdict}`, async () => {
      const both = await Promise.all([pair.status(pair.a), pair.status(pair.b)]);
      return both.every(({ protection }) => protection?.verdict === verdict);
    });

  before(async () => {
    pair = await Pair.up();
    const script = `${folder}/bin/start_prim`;
    for (const host of [pair.a, pair.b]) {
      host.writeFile(
        script,
        host
          .readFile(script)
          .replace(
            '\n',
            '\n[ -e /etc/holdfast/broken ] && exit 1\n[ -e /etc/holdfast/stuck ] && sleep 999\n',
          ),
        0o755,
      );
    }
    await pair.ready();
  });
  after(() => pair?.down());

  test('refuses a live drill without a confirmation, and names that do not exist', async () => {
    await assert.rejects(cli(pair.a, 'drill --live'), /HF-DRILL-055/);
    await assert.rejects(cli(pair.a, 'drill nothing'), /HF-AGENT-003/);
    await assert.rejects(cli(pair.a, 'evacuate nobody'), /HF-API-007/);
    assert.match(await cli(pair.a, 'drill --reports'), /no drill yet/);
    assert.match(await cli(pair.a, 'evacuate --undo'), /s1 is not evacuated/);
  });

  test('a live drill swaps and returns although its terminal is lost', async () => {
    const command = cli(pair.b, 'drill --live --yes').catch(() => null);
    await until(
      'the drill to begin',
      async () =>
        (await pair.status(pair.a)).activity !== undefined || (await reports(pair.a)).length > 0,
    );
    pair.b.kill(/drill --live/);
    await command;
    await until('its report', async () => (await reports(pair.b)).length === 1);
    assert.match(await cli(pair.b, 'drill --reports'), /^\d{4}-.* live drill of db: passed/);
    assert.equal((await pair.sh(pair.a, 'cat /run/data/primaries')).stdout, 's1\ns2\ns1\n');
    await verdictIs('protected');
  });

  test('a live drill that fails leaves the service running, and the module at risk until one passes', async () => {
    await preferFirst();
    pair.b.writeFile('/etc/holdfast/broken', '');
    await assert.rejects(cli(pair.a, 'drill --live --yes'));
    assert.equal((await reports(pair.a))[0]?.reason?.code, 'HF-DRILL-060');
    await pair.sh(pair.b, 'rm /etc/holdfast/broken');
    await cli(pair.b, 'stopstart');
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.settled();
    await verdictIs('atRisk');
    assert.match(await cli(pair.a, 'drill --live --yes'), /passed[^]*s2 serves[^]*s1 serves again/);
    await verdictIs('protected');
  });

  test('the default primary stays evacuated through a reboot, and gets its mirror back afterwards', async () => {
    await preferFirst();
    assert.match(await cli(pair.b, 'evacuate -n S1'), /db moves to s2/);
    assert.equal(await pair.shown(pair.a), 'PRIM Ready');
    const known = await reports(pair.a);
    assert.match(await cli(pair.b, 'evacuate s1'), /s1 is evacuated/);
    assert.equal(await pair.shown(pair.b), 'ALONE Ready');
    await pair.a.power();
    await pair.boot(pair.a);
    await pair.cluster.connected();
    const events = await pair.cluster.client(pair.a).events({ module, limit: 1000 });
    assert.ok(!events.some(({ data }) => data['order'] === 'boot'), 'it was started at boot');
    await assert.rejects(cli(pair.a, 'evacuate s2'), /HF-EVACUATE-001/);
    await assert.rejects(cli(pair.a, 'drill --live --yes'), /HF-DRILL-053/);
    assert.equal(await pair.shown(pair.a), 'STOP NotReady');
    assert.match(await cli(pair.a, 'why'), /holdfast evacuate --undo s1/);
    assert.deepEqual(await reports(pair.a), known);
    assert.match(await cli(pair.b, 'evacuate --undo s1'), /s1 is back/);
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.settled();
  });

  test('an evacuation is undone if the application does not start on the other server', async () => {
    pair.b.writeFile('/etc/holdfast/broken', '');
    await assert.rejects(cli(pair.a, 'evacuate'), /HF-EVACUATE-002/);
    assert.match(await pair.shown(pair.a), /(PRIM|ALONE) Ready/);
    assert.equal((await pair.status(pair.a)).evacuated, undefined);
    await pair.sh(pair.b, 'rm /etc/holdfast/broken');
  });

  test('an evacuation is undone within its limit if the start hangs on the other server', async () => {
    await preferFirst();
    await configure('nicestoptimeout="20s"', 'nicestoptimeout="300s"');
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.settled();
    pair.b.writeFile('/etc/holdfast/stuck', '');
    const evacuation = pair.cluster
      .client(pair.a)
      .ask({ method: 'POST', path: '/evacuate', json: {}, timeoutMs: 200_000 });
    await assert.rejects(evacuation, /no answer within \d+ s of its start/);
    await until('its return', async () => /(PRIM|ALONE) Ready/.test(await pair.shown(pair.a)));
    await pair.sh(pair.b, 'rm /etc/holdfast/stuck');
  });

  test('rehearsals run on the standby, by schedule and by a command on the primary', async () => {
    await configure('</service>', '<drill every="1m"/></service>');
    await until(
      'a scheduled rehearsal',
      async () => (await reports(pair.a))[0]?.kind === 'rehearsal',
    );
    await until('its end', async () => (await pair.status(pair.b)).activity === undefined);
    assert.match(await cli(pair.a, 'drill'), /rehearsal of db on s2: passed/);
  });
});

describe('planned work on a farm', { skip, timeout: 600_000 }, () => {
  const mode = 'invisible';
  const all = ['s1', 's2', 's3'];
  let farm: Farm;
  const cli = (host: string, line: string) => farm.cluster.cli(farm.host(host), line.split(' '));
  const serves = (host: string) =>
    until(`${host} to serve`, async () => (await farm.status(mode, host)).farm?.draining === false);

  /** Runs live drills until it sees this server drained, because a busy machine may miss a turn. */
  const turnOf = async (host: string): Promise<{ readonly command: Promise<unknown> }> => {
    let command: Promise<unknown> | null = null;
    await until(`the turn of ${host}`, async () => {
      command ??= Promise.allSettled([cli('s3', 'drill --live -y')]).then(() => (command = null));
      return (await farm.status(mode, host)).farm?.draining === true;
    });
    return { command: Promise.resolve(command) };
  };

  before(async () => {
    farm = await Farm.up({ modes: [mode] });
  });
  after(() => farm?.down());

  test('a live drill drains each server, and cuts no connection', async () => {
    await assert.rejects(cli('s1', 'drill'), /HF-DRILL-051/);
    const way = { mode, family: 4 } as const;
    const loads = [
      await farm.load('keep', way, { count: 20 }),
      await farm.load('tcp', way, { count: 20, first: 20 }),
    ];
    for (const load of loads) await everybody(load);
    assert.match(
      await cli('s3', 'drill --live -y'),
      /passed[^]*s1 serves again[^]*s2 serves again[^]*s3 serves again/,
    );
    for (const load of loads) await everybody(load);
    for (const stats of await stopAll(loads)) assertUnharmed(stats);
  });

  test('no server stays drained when its agent and the leading one are killed', async () => {
    const { command } = await turnOf('s2');
    for (const name of ['s2', 's1']) farm.host(name).kill(agentCommand);
    await command;
    for (const name of all) await serves(name);
    await farm.settled(all);
  });

  test('a server that restarts the module during its turn does not stay drained', async () => {
    const { command } = await turnOf('s1');
    await farm.cluster.client(farm.host('s1')).command(mode, 'stopstart');
    await command;
    await serves('s1');
    await farm.settled(all);
  });

  test('a drain that an operator orders during a drill stays', async () => {
    const { command } = await turnOf('s1');
    await farm.cluster.client(farm.host('s1')).drain(mode, 's1', true);
    await command;
    assert.equal((await farm.status(mode, 's1')).farm?.draining, true);
    await cli('s1', 'farm undrain s1');
    await farm.settled(all);
  });

  test('the last server is evacuated only by force, and each returns as it was', async () => {
    await cli('s1', 'farm power s1 7');
    await cli('s1', 'evacuate');
    const both = await Promise.allSettled(['s2', 's3'].map((name) => cli(name, 'evacuate')));
    assert.ok(
      both.some(({ status }) => status === 'rejected'),
      'both were evacuated',
    );
    await cli('s3', 'evacuate --undo');
    await cli('s2', 'evacuate');
    await assert.rejects(cli('s1', 'evacuate s3'), /HF-EVACUATE-001/);
    assert.match(await cli('s1', 'evacuate s3 --force'), /would be down[^]*s3 is evacuated/);
    for (const name of ['s1', 's2']) await cli('s3', `evacuate --undo ${name}`);
    await cli('s3', 'start');
    await farm.settled(all);
    assert.equal((await farm.status(mode, 's1')).farm?.groups[0]?.power, 7);
    assert.equal((await farm.status(mode, 's3')).evacuated, undefined);
  });
});
