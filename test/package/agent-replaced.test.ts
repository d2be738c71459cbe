/** Runs `holdfast upgrade agent` on the servers of a mirror that were installed from source. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { LoadGenerator } from '../../src/lab/clients.ts';
import type { Host } from '../../src/lab/host.ts';
import { builtFile } from '../../src/native/load.ts';
import { packageRoot } from '../../src/system/version.ts';
import { module, Pair } from '../support/lab/pair-support.ts';
import { eventually, everybody, skip } from '../support/lab/support.ts';

const program = (name: string): string => join(packageRoot, `dist/programs/${name}.js`);
const command = [process.execPath, program('holdfast'), 'upgrade', 'agent'];
/** While /run/slow exists, no agent starts. /run/late appears when a lease would have expired without one. */
const slowStart = `while [ -e /run/slow ]; do sleep 4; touch /run/late; done; exec "$0" "$@"`;
const argv = [
  builtFile('holdfastd'),
  '--',
  'sh',
  '-c',
  slowStart,
  process.execPath,
  program('agent'),
];

describe('holdfast upgrade agent', { skip, timeout: 300_000 }, () => {
  let pair: Pair;
  const upgrade = (host: Host) => host.exec(command, { check: false, timeoutMs: 120_000 });
  const started = async (host: Host) => (await pair.cluster.client(host).status()).startedWallMs;
  const counted = async (host: Host, what: string): Promise<string | undefined> => {
    const line = new RegExp(`^holdfast_heartbeat_total.*"${what}".* (\\d+)$`, 'm');
    return line.exec(await pair.cluster.client(host).metrics())?.[1];
  };

  before(async () => {
    pair = await Pair.up({ agent: { argv } });
    await pair.ready();
  });
  after(() => pair?.down());

  test('on both servers at the same moment, nothing moves and nothing counts as a crash', async () => {
    const hosts = [pair.a, pair.b];
    const writer = await pair.writer(pair.a);
    for (const { stdout, stderr } of await Promise.all(hosts.map(upgrade))) {
      assert.match(stdout, /has taken over/, stderr);
    }
    await pair.goesOn(writer);
    writer.process.kill('SIGKILL');
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.becomes(pair.b, 'SECOND Ready');
    for (const host of hosts) assert.equal(await counted(host, 'agent_restarts'), '0');
  });

  test('an agent that could not read the stored state is refused', async () => {
    const file = `/var/lib/holdfast/modules/${module}/mirror.json`;
    const former = await started(pair.b);
    pair.b.writeFile(file, '{"kind":"mirror","version":99,"crc32":"00000000"}\n');
    const { code, stderr } = await upgrade(pair.b);
    rmSync(pair.b.path(file));
    assert.equal(code, 1);
    assert.match(stderr, /HF-AGENT-060.*has version 99/);
    assert.equal(await started(pair.b), former);
  });

  test('it waits until a script has ended', async () => {
    const script = `/etc/holdfast/modules/${module}/bin/poststop`;
    const text = '#!/bin/sh\ntouch /run/began\nuntil [ -e /run/go ]; do sleep 0.1; done\n';
    rmSync(pair.b.path(script), { force: true });
    writeFileSync(pair.b.path(script), text, { mode: 0o755 });
    const former = await started(pair.b);
    const stopping = pair.cluster.client(pair.b).command(module, 'stop').catch(String);
    await pair.b.exec(['sh', '-c', 'until [ -e /run/began ]; do sleep 0.1; done']);
    const { child } = await pair.b.spawn(command);
    let said = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (data: Buffer) => {
        said += data.toString();
      });
    }
    const hears = (words: string) =>
      eventually(words, async () => (said.includes(words) ? true : null), 60_000);
    await hears('the script poststop of db is running');
    assert.equal(await started(pair.b), former);
    pair.b.writeFile('/run/go', '');
    await stopping;
    await hears('has taken over');
  });

  test('a primary that runs alone keeps its lease, even if the new agent starts slowly', async () => {
    await pair.becomes(pair.a, 'ALONE Ready');
    const [space] = pair.lab.clients;
    assert.ok(space !== undefined);
    const load = await LoadGenerator.start(space, {
      kind: 'icmp',
      server: pair.lab.vip(1),
      count: 1,
    });
    await everybody(load);
    pair.a.writeFile('/run/slow', '');
    const upgrading = upgrade(pair.a);
    await pair.a.exec(['sh', '-c', 'until [ -e /run/late ]; do sleep 0.1; done'], {
      timeoutMs: 90_000,
    });
    await everybody(load);
    await load.stop();
    rmSync(pair.a.path('/run/slow'));
    const { stdout, stderr } = await upgrading;
    assert.match(stdout, /has taken over/, stderr);
  });
});
