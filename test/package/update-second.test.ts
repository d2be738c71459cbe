/** Takes a cluster under load from the packages of 7e58bb78 to this version, as docs/operate/update.md says. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { Takeover } from '../../src/core/history/takeover-parts.ts';
import { packageRoot } from '../../src/system/version.ts';
import { eventually } from '../support/lab/support.ts';
import { type DebianServer, skip as needsRoot } from './servers.ts';
import {
  becomes,
  installOverReleased,
  moduleOf,
  patienceMs,
  statusOf,
  UpdateWorld,
} from './update-world.ts';

const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as { secondVersion(): string; whyNoFirstVersion(): string | undefined };
const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

/** Returns how the database came to a server, newest first and without the wording. */
async function takeoversOf(server: DebianServer) {
  const url = 'http://agent/api/v1/modules/db/takeovers';
  const answer = await server.sh(`curl -fsS --unix-socket /run/holdfast/agent.sock ${url}`);
  return (JSON.parse(answer) as Takeover[]).map(({ kind, from, beganWallMs, parts }) => ({
    ...{ kind, from, beganWallMs },
    parts: parts.map((part) => [part.kind, part.ms]),
  }));
}

/** Leaves a failure in the journal of s2, and a handover in that of s1, which is the primary again. */
async function makeHistory({ s1, s2 }: UpdateWorld): Promise<void> {
  await s1.power();
  await becomes(s2, 'db', 'ALONE');
  await s1.boot();
  await s1.sh('systemctl start holdfast; holdfast start web');
  await becomes(s1, 'db', 'SECOND');
  await becomes(s2, 'db', 'PRIM');
  await s2.holdfast('swap', 'db');
  await becomes(s1, 'db', 'PRIM');
  await becomes(s2, 'db', 'SECOND');
}

test('a cluster of 7e58bb78 is updated under load', { skip, timeout: 900_000 }, async (t) => {
  const world = await UpdateWorld.boot(builder.secondVersion());
  t.after(() => world.down());
  const { s1, s2, servers } = world;
  await world.setUp('packages');
  await makeHistory(world);
  await world.startClients();
  const history = () => Promise.all(servers.map(takeoversOf));
  const before = await history();
  assert.deepEqual(
    before.map(([newest]) => newest?.kind),
    ['handover', 'failure'],
  );

  await t.test('the package moves nothing, and the journals tell the same takeovers', async () => {
    const kept = await world.keepConnections();
    const { starts, figures } = await world.underLoad(async () => {
      for (const server of [s2, s1]) await installOverReleased(server, t);
    });
    t.diagnostic(`installation: ${figures}`);
    const { resets, closed, moves } = await kept.stop();
    assert.deepEqual(
      { starts, resets, closed, moves },
      { starts: 0, resets: 0, closed: 0, moves: 0 },
    );
    for (const server of servers) assert.equal((await statusOf(server)).release?.next, 'upgrade');
    assert.deepEqual(await history(), before);
  });

  await t.test('upgrade replaces the engines with one swap and no failover', async () => {
    const { starts, figures } = await world.underLoad(async () => {
      await s1.holdfast('upgrade', '-H', '*');
    });
    t.diagnostic(`upgrade: ${figures}`);
    assert.equal(starts, 1);
    for (const server of servers) assert.equal((await statusOf(server)).release?.next, null);
    const [swap, ...earlier] = await takeoversOf(s2);
    assert.equal(swap?.kind, 'handover');
    assert.deepEqual([await takeoversOf(s1), earlier], before);
  });

  await t.test('the module gets its new scripts without a stop, and swaps with them', async () => {
    const bin = '/etc/holdfast/modules/db/bin';
    for (const server of servers) await server.sh(`sed -i '/root.starts/d' ${bin}/start_prim`);
    const postmaster = () => s2.sh('find /srv/db -name postmaster.pid | xargs head -n 3');
    const running = await postmaster();
    assert.match(running, /^\d+\n/);
    await world.underLoad(async () => {
      await s2.holdfast('module', 'update', 'db', '-H', '*');
      assert.equal(await postmaster(), running);
      await s2.holdfast('swap', 'db');
    });
    const shipped = '/usr/lib/holdfast/installed/modules/postgresql/bin';
    for (const server of servers) await server.sh(`diff -r ${shipped} ${bin} >&2`);
  });

  await t.test('the updated module is protected, and passes a rehearsal', async () => {
    const isProtected = async () =>
      (await moduleOf(s1, 'db')).protection?.verdict === 'protected' || null;
    await eventually('the verdict', isProtected, patienceMs);
    await world.underLoad(async () => t.diagnostic(await s1.holdfast('drill', 'db')));
  });
});
