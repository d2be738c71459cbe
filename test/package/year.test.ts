/**
 * One cluster with a database, a farm, Docker and backups lives through the routine events of a year, during half of
 * which a server loses its power. After each, the clients must find every confirmed row, and all modules must become
 * protected, by themselves or by the printed commands. A quiet phase without restarts then looks for leaks.
 *
 * Every kind of event occurs once. HOLDFAST_YEAR_MINUTES adds further ones until that time has passed, and
 * HOLDFAST_QUIET_MINUTES lengthens the quiet phase. HOLDFAST_SEED chooses the events, the servers and the moments.
 */
import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { onAll } from '../support/lab/support.ts';
import { firstSeed } from '../support/random.ts';
import { seedSetting } from '../support/seeds.ts';
import { skip } from './servers.ts';
import { Clients, patiently } from './year-clients.ts';
import { judge, play, rounds, routine, titleOf } from './year-course.ts';
import { Remedies } from './year-remedies.ts';
import { assertNoGrowth, lastingProcesses, leastUsage } from './year-usage.ts';
import { YearWorld } from './year-world.ts';

const yearMs = (seedSetting('HOLDFAST_YEAR_MINUTES') ?? 0) * 60_000;
const quietMs = (seedSetting('HOLDFAST_QUIET_MINUTES') ?? 1) * 60_000;
/** How long the usage is observed at each end of the quiet phase. */
const windowMs = Math.max(20_000, quietMs / 12);
/** An agent that has just started grows by about 20 MiB while V8 compiles the code that it uses most. */
const warmUpMs = quietMs / 3;
/**
 * V8 collects the old generation only when that has grown by some factor, and malloc keeps freed pages, so memory
 * swings without a leak. A short run also has to allow for the rest of the warm-up.
 */
const toleranceKiB = (warmUpMs >= 15 * 60_000 ? 8 : 32) * 1024;

describe(`a year of one cluster, with HOLDFAST_SEED=${firstSeed}`, { skip }, () => {
  let world: YearWorld;
  let clients: Clients;
  /** Everything builds on what came before it. */
  let isBroken = false;

  async function explained(work: () => Promise<void>): Promise<void> {
    assert.ok(!isBroken, 'an earlier part has failed');
    await work().catch(async (cause: unknown) => {
      isBroken = true;
      const story = await world.story();
      throw new Error(`HOLDFAST_SEED=${firstSeed}: ${String(cause)}\n${story}`, { cause });
    });
  }

  /** Does the routine work at least once, and then every half minute until the time has passed. */
  async function liveQuietly(forMs: number): Promise<void> {
    const endMs = performance.now() + forMs;
    do {
      await routine(world, clients);
      await delay(Math.max(0, Math.min(30_000, endMs - performance.now())));
    } while (performance.now() < endMs);
  }

  const noteIn = (t: TestContext) => (text: string) => t.diagnostic(text);

  before(async () => {
    world = await YearWorld.boot();
    await explained(async () => {
      await world.setUp();
      clients = await Clients.start(world);
      await judge(clients, new Remedies(world));
    });
  });
  after(async () => {
    await clients?.stop();
    await world?.down();
  });

  test('no event loses a confirmed row, or leaves a module unprotected', async (t) => {
    const endMs = performance.now() + yearMs;
    let isFirstRound = true;
    for (const round of rounds(firstSeed)) {
      for (const entry of round) {
        if (isBroken || (!isFirstRound && performance.now() > endMs)) return;
        await t.test(titleOf(entry), (t) =>
          explained(() => play(world, clients, entry, noteIn(t))),
        );
      }
      isFirstRound = false;
    }
  });

  test('without restarts, memory, descriptors, mounts and loop devices do not grow', (t) =>
    explained(async () => {
      // The first time, each piece of work may load code and start helpers that stay.
      await liveQuietly(warmUpMs / 2);
      const halfway = await onAll(world.servers, (server) => leastUsage(server, windowMs));
      await liveQuietly(warmUpMs / 2);
      const beginnings = await onAll(world.servers, async (server) => {
        const earlier = lastingProcesses(server);
        const least = await leastUsage(server, windowMs);
        // Now and then V8 returns about 10 MiB, and takes most of it again within minutes. That is no baseline.
        const { memoryKiB = 0 } = halfway[world.servers.indexOf(server)] ?? {};
        const first = { ...least, memoryKiB: Math.max(least.memoryKiB, memoryKiB) };
        // A child of the agent has its command line for a moment.
        return {
          server,
          first,
          processes: lastingProcesses(server).filter((id) => earlier.includes(id)),
        };
      });
      await liveQuietly(quietMs);
      await onAll(beginnings, async ({ server, first, processes }) => {
        // A backup may fill a whole window. What has leaked does not come back, however long one waits.
        const last = await patiently(async () => {
          const now = await leastUsage(server, windowMs);
          assertNoGrowth(server.name, first, now, toleranceKiB);
          return now;
        });
        t.diagnostic(`${server.name}: ${JSON.stringify(first)}, and then ${JSON.stringify(last)}`);
        const present = lastingProcesses(server);
        assert.ok(
          processes.every((id) => present.includes(id)),
          'a process was restarted',
        );
      });
      t.diagnostic(await clients.figures());
    }));

  test('the clients notice a confirmed row that is removed behind their back', () =>
    explained(async () => {
      await clients.sql('db', `DELETE FROM t WHERE n = ${clients.writers.db.acknowledged[0]}`);
      await assert.rejects(clients.areServed(), /db has lost 1 of/);
    }));
});
