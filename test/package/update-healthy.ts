/** A protected mirror, floating address and farm of a released version, and the proof that their clients notice nothing. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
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
import { patienceMs, UpdateWorld } from './update-world.ts';

export const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as { thirdVersion(): string; fourthVersion(): string; whyNoFirstVersion(): string | undefined };
export const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

/** A risk raises its alert after 2.5 minutes, so the versions must differ for longer than that. */
export const mixedMs = 165_000;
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

/** Installs the packages of a checkout, and resolves when all modules are protected and under load. */
export async function healthyCluster(t: TestContext, checkout: string) {
  const world = await UpdateWorld.boot(checkout);
  t.after(() => world.down());
  const { s1, servers } = world;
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
  const journalsFromNow = () =>
    onAll(servers, async (server) => {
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
  let journals = await journalsFromNow();
  const raised = async () => {
    const records = (await onAll(journals, (read) => read())).flat();
    return records.filter(({ data }) => data['raised'] === true).map(({ text }) => text);
  };

  /** No alert may have been raised, except for those that match `rightly`. */
  async function assertUnnoticed(work: () => Promise<void>, rightly?: RegExp): Promise<void> {
    const clients = { kind: 'keep', server: lab.vip(3), port: float.port, count: 20 } as const;
    const kept = [await world.keepConnections(), await lab.load(clients)];
    await onAll(kept, everybody);
    const { starts, figures } = await world.underLoad(work);
    t.diagnostic(figures);
    await onAll(kept, everybody);
    const seen = await stopAll(kept);
    const alerts = (await raised()).filter(
      (text) => !versionWarning.test(text) && !rightly?.test(text),
    );
    if (rightly !== undefined) journals = await journalsFromNow();
    const moves = seen.map((stats) => stats.moves);
    assert.deepEqual({ starts, moves, alerts }, { starts: 0, moves: [0, 0], alerts: [] });
    for (const stats of seen) assertUnharmed(stats);
  }

  /** The one swap that it needs starts the database once. */
  async function upgrade(): Promise<void> {
    const { starts } = await world.underLoad(async () => {
      await s1.holdfast('upgrade', '-H', '*');
      await staysProtected();
    });
    assert.equal(starts, 1);
    // Each server was away for a moment, which rightly raised alerts.
    journals = await journalsFromNow();
  }

  return { world, statuses, staysProtected, assertUnnoticed, upgrade };
}
