/**
 * Runs the real first version beside this one: in one cluster, on one server, and on each other's
 * disks. The tests of a cluster are one story, and each continues where the one before it ended.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import { type LabCluster, setMacros } from '../../src/lab/cluster.ts';
import type { Host, HostProcess } from '../../src/lab/host.ts';
import { Lab } from '../../src/lab/lab.ts';
import { toolPath } from '../../src/lab/tool.ts';
import { replicaProgram } from '../../src/native/replica.ts';
import { dir, module, Pair, type Writer } from '../support/lab/pair-support.ts';
import { assertUnharmed, everybody, modes } from '../support/lab/support.ts';
import {
  formCluster,
  holdfast,
  joinWitness,
  replaceAgent,
  runWitness,
  skip,
  start,
  type Version,
} from './mixed-support.ts';

const hosts = ['s1', 's2', 'wit'];

/** Installs the mirror on both servers, and makes the first one its primary. */
async function startMirror(lab: Lab, cluster: LabCluster): Promise<Pair> {
  const pair = Pair.of(lab, cluster);
  for (const host of cluster.hosts) await pair.mountData(host);
  const macros = { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), TOOL: toolPath(), TIMING: 'vm' };
  await cluster.install(module, 'test/fixtures/modules/lab_pair', macros);
  await pair.sh(pair.a, `mkdir ${dir}/before && seq 100000 >${dir}/before/numbers`);
  await pair.ready();
  return pair;
}

async function swap(pair: Pair, from: Host, to: Host): Promise<void> {
  await pair.cluster.client(from).swap(module, true);
  await pair.becomes(to, 'PRIM Ready');
  await pair.becomes(from, 'SECOND Ready');
}

describe('a cluster of the first version, joined by this one', { skip, timeout: 600_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let pair: Pair;
  let s1: Host;
  let s2: Host;
  let witness: HostProcess;
  /** The number of acknowledged lines in each file that a test has written. */
  const written = new Map<string, number>();

  before(async () => {
    lab = await Lab.up({ hosts, clientAddresses: 40 });
    [s1, s2] = [lab.host('s1'), lab.host('s2')];
  });
  after(() => lab?.down());

  async function finish(writer: Writer, file: string): Promise<void> {
    writer.process.kill('SIGKILL');
    await writer.process.ended;
    written.set(file, writer.last());
  }

  async function write(host: Host, file: string): Promise<void> {
    await finish(await pair.writer(host, file), file);
  }

  async function assertWhole(host: Host): Promise<void> {
    await pair.assertWritten(host, 100_000, 'before/numbers');
    for (const [file, count] of written) await pair.assertWritten(host, count, file);
  }

  async function boot(version: Version, host: Host): Promise<void> {
    await host.boot();
    await pair.mountData(host);
    await start(version, host);
  }

  /** Cuts the power of the primary while it writes, and brings it back as the secondary. */
  async function takeOver(lost: Host, version: Version, other: Host): Promise<void> {
    const writer = await pair.writer(lost, `lost-${lost.name}`);
    await lost.power();
    await finish(writer, `lost-${lost.name}`);
    await pair.becomes(other, 'ALONE Ready');
    await assertWhole(other);
    await write(other, `alone-${other.name}`);
    await boot(version, lost);
    await pair.becomes(lost, 'SECOND Ready');
    await pair.becomes(other, 'PRIM Ready');
    await assertWhole(lost);
  }

  async function startFarms(): Promise<void> {
    for (const mode of modes) await cluster.startModule(mode);
    for (const mode of modes) await cluster.settled(mode, cluster.hosts);
  }

  /** Starts clients that keep their connections to the virtual IP and port with this number. */
  async function connect(number: number, port: number): Promise<LoadGenerator> {
    const server = lab.vip(number);
    const load = await lab.load({ kind: 'keep', server, port, count: 40, intervalMs: 200 });
    await everybody(load);
    return load;
  }

  /** Replaces an agent while clients of all modules are connected and the mirror is written. */
  async function replaceUnnoticed(version: Version, host: Host, primary: Host): Promise<void> {
    const lasting = () =>
      host
        .processes()
        .filter(({ command }) => /^\S*(holdfastd |holdfast-replica .*--control )/.test(command));
    const running = lasting();
    assert.equal(running.length, 3);
    const loads = [await connect(1, 1080), await connect(2, 280), await connect(3, 380)];
    const file = `${version}-agent-${host.name}`;
    const writer = await pair.writer(primary, file);
    await replaceAgent(version, cluster, host);
    await cluster.connected();
    await pair.settled();
    for (const mode of modes) await cluster.settled(mode, cluster.hosts);
    await pair.goesOn(writer);
    await finish(writer, file);
    for (const load of loads) await everybody(load);
    for (const load of loads) assertUnharmed(await load.stop(), await cluster.story());
    assert.equal(await pair.shown(primary), 'PRIM Ready');
    assert.deepEqual(lasting(), running);
    // The engine of another version does not count as a process that bypasses the mirror.
    const search = await host.exec([replicaProgram, '--holders', dir]);
    assert.equal(search.stdout, '');
  }

  test('the new server joins, and the command of each version sees both', async () => {
    cluster = await formCluster(lab, [s1, 'old'], [s2, 'new']);
    await joinWitness('old', cluster, lab.host('wit'));
    witness = await runWitness('old', lab.host('wit'));
    assert.match(await holdfast('old', s1, 'cluster', 'status'), /s1[^]*s2/);
    assert.match(await holdfast('new', s2, 'cluster', 'status'), /s1[^]*s2/);
  });

  test('they share a farm of each kind', async () => {
    for (const [index, mode] of modes.entries()) {
      const macros = {
        VIP4: lab.vip(index + 2),
        VIP6: lab.vip(index + 2, 6),
        TYPE: `vmac_${mode}`,
        PORTS: String(index + 2),
        TOOL: toolPath(),
      };
      const forTwo = (xml: string) => setMacros(xml, macros).replace(/<host name="s3".*/g, '');
      await cluster.install(mode, 'test/fixtures/modules/lab_farm', forTwo);
    }
    await startFarms();
    for (const number of [2, 3]) {
      const load = await connect(number, number * 100 + 80);
      const stats = await load.stop();
      assertUnharmed(stats);
      assert.deepEqual(Object.keys(stats.servers).toSorted(), ['s1', 's2']);
    }
  });

  test('the old primary fills the new secondary, and they swap', async () => {
    pair = await startMirror(lab, cluster);
    await write(s1, 'from-old');
    await assertWhole(s2);
    await swap(pair, s1, s2);
    await write(s2, 'from-new');
    await assertWhole(s1);
    assert.match(await holdfast('old', s1, 'status', '-H', '*'), /PRIM/);
    assert.match(await holdfast('new', s2, 'status', '-H', '*'), /SECOND/);
    assert.match(await holdfast('new', s2, 'status'), /db is at risk\n.*s1 runs an older version/);
  });

  test('the old server takes over by the old witness, and brings the new one up to date', () =>
    takeOver(s2, 'new', s1));

  test('the new witness opens the records of the old one, and the new server takes over', async () => {
    witness.kill('SIGKILL');
    await witness.ended;
    witness = await runWitness('new', lab.host('wit'));
    await takeOver(s1, 'old', s2);
    await swap(pair, s2, s1);
  });

  test('the new agent adopts the old holdfastd, engine and filter of a primary', async () => {
    await startFarms();
    await replaceUnnoticed('new', s1, s1);
    // The old holder starts its own program again, not the installed one.
    const writer = await pair.writer(s1, 'next-worker');
    assert.equal(s1.kill(/^\S*holdfast-replica .*--worker/), 1);
    await pair.goesOn(writer);
    await finish(writer, 'next-worker');
    await pair.settled();
    await swap(pair, s1, s2);
    await assertWhole(s2);
  });

  test('the old agent adopts the new holdfastd, engine and filter of a primary', async () => {
    await replaceUnnoticed('old', s2, s2);
    await swap(pair, s2, s1);
    await assertWhole(s1);
  });

  test('each version opens the disks that the other one has written', async () => {
    await write(s1, 'last');
    await Promise.all([s1.power(), s2.power()]);
    await Promise.all([boot('new', s1), boot('old', s2)]);
    await pair.settled();
    await assertWhole(s1);
    await assertWhole(s2);
    await startFarms();
  });
});

describe('a cluster of this version, joined by the first one', { skip, timeout: 300_000 }, () => {
  let lab: Lab;
  after(() => lab?.down());

  test('the old server and the old witness join, and the new primary fills the old secondary', async () => {
    lab = await Lab.up({ hosts, clientAddresses: 1 });
    const [s1, s2] = [lab.host('s1'), lab.host('s2')];
    const cluster = await formCluster(lab, [s1, 'new'], [s2, 'old']);
    await joinWitness('old', cluster, lab.host('wit'));
    await runWitness('old', lab.host('wit'));
    const pair = await startMirror(lab, cluster);
    await swap(pair, s1, s2);
    await pair.assertWritten(s2, 100_000, 'before/numbers');
  });
});
