/** Updates a mirror, a floating address and a farm from 8f956a3e, which has no path probe. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import {
  float,
  floatNginx,
  nginxConf,
  startFloatNginx,
  unprotected,
} from '../../bench/path/site.ts';
import { LabCluster } from '../../src/lab/cluster.ts';
import { packageRoot } from '../../src/system/version.ts';
import { assertUnharmed, everybody, onAll, stopAll } from '../support/lab/support.ts';
import { skip as needsRoot } from './servers.ts';
import { installOverReleased, patienceMs, UpdateWorld } from './update-world.ts';

const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as { thirdVersion(): string; whyNoFirstVersion(): string | undefined };
const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

/** A risk raises its alert after 2.5 minutes, so the versions must differ for longer than that. */
const mixedMs = 165_000;
const severalProbesMs = 15_000;
/** HF-ALERT-108, which the released agent raises, too, for as long as the versions differ. */
const versionWarning = /runs version \S+ of Holdfast, but this server runs/;
/** What the released agent may raise when it returns before a second attempt; see `installOverReleased`. */
const slowStartWarning = /continues: it hung|command lines of hanging processes/;

/** Adds a gateway and a floating address, and lets the farm start at boot, as a healthy one does. */
async function complete({ s1, servers }: UpdateWorld, vip: string): Promise<void> {
  for (const server of servers) {
    await server.sh(`ip route add default via ${s1.lab.host('clients').address()}`);
    server.writeFile(nginxConf(float), floatNginx);
    await startFloatNginx(server);
  }
  await s1.holdfast('float', vip, '--check', `curl -fs http://127.0.0.1:${float.port}/`);
  await s1.sh(`cd /etc/holdfast/modules/web/conf; sed -i 's/boot="off"/boot="auto"/' userconfig.xml
    holdfast config web -f userconfig.xml -H '*'`);
}

test('a healthy cluster of 8f956a3e is updated', { skip, timeout: 900_000 }, async (t) => {
  const world = await UpdateWorld.boot(builder.thirdVersion());
  t.after(() => world.down());
  const { s1, s2, servers } = world;
  const { lab } = s1;
  await world.setUp('packages');
  await complete(world, lab.vip(3));
  await world.startClients();

  const cluster = LabCluster.of(lab, servers);
  const statuses = () => onAll(servers, (server) => cluster.client(server).status());
  const problems = async () => {
    const all = await statuses();
    return [...unprotected(all), ...all.flatMap(({ alerts }) => alerts).map((one) => one.message)];
  };
  const staysProtected = async () => {
    const endMs = performance.now() + patienceMs;
    while (performance.now() < endMs && (await problems()).length > 0) await delay(1000);
    await delay(severalProbesMs);
    assert.deepEqual(await problems(), []);
  };
  await staysProtected();
  const journals = await onAll(servers, async (server) => {
    const agent = cluster.client(server);
    const after = (await agent.events({ limit: 1 }))[0]?.seq ?? 0;
    return async () => {
      const records = await agent.events({ after, limit: 1000 });
      const { startedWallMs } = await agent.status();
      return records.filter(
        ({ wallMs, text }) => wallMs >= startedWallMs || !slowStartWarning.test(text),
      );
    };
  });
  const raised = async () => {
    const records = (await onAll(journals, (read) => read())).flat();
    return records.filter(({ data }) => data['raised'] === true).map(({ text }) => text);
  };

  async function assertUnnoticed(work: () => Promise<void>): Promise<void> {
    const clients = { kind: 'keep', server: lab.vip(3), port: float.port, count: 20 } as const;
    const kept = [await world.keepConnections(), await lab.load(clients)];
    await onAll(kept, everybody);
    const { starts, figures } = await world.underLoad(work);
    t.diagnostic(figures);
    await onAll(kept, everybody);
    const seen = await stopAll(kept);
    const alerts = (await raised()).filter((text) => !versionWarning.test(text));
    const moves = seen.map((stats) => stats.moves);
    assert.deepEqual({ starts, moves, alerts }, { starts: 0, moves: [0, 0], alerts: [] });
    for (const stats of seen) assertUnharmed(stats);
  }

  await t.test('a new primary beside an old server moves nothing, and warns only of that', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s1, t);
      await delay(mixedMs);
      const all = await statuses();
      assert.notEqual(all[0]?.version, all[1]?.version);
      for (const text of unprotected(all)) assert.doesNotMatch(text, /^\S+ is down/);
    }),
  );

  await t.test('neither does the second server, and all modules are then protected', () =>
    assertUnnoticed(async () => {
      await installOverReleased(s2, t);
      await staysProtected();
    }),
  );

  await t.test('they are protected again after the one swap of `upgrade`', async () => {
    const { starts } = await world.underLoad(async () => {
      await s1.holdfast('upgrade', '-H', '*');
      await staysProtected();
    });
    assert.equal(starts, 1);
  });
});
