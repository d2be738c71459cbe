/** Takes a cluster under load from 7f0991c to this version, to the next one, and back, as docs/operate/update.md says. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import type { ServerReport } from '../../src/cli/rolling-text.ts';
import type { Attempt } from '../../src/contract/alert-delivery.ts';
import { packageRoot } from '../../src/system/version.ts';
import { eventually } from '../support/lab/support.ts';
import {
  type DebianServer,
  skip as needsRoot,
  nextVersion,
  pinnedNode,
  thisVersion,
} from './servers.ts';
import {
  becomes,
  changeCluster,
  moduleOf,
  patienceMs,
  statusOf,
  UpdateWorld,
} from './update-world.ts';

const builder = (await import(
  pathToFileURL(join(packageRoot, 'tools/lib/released-versions.mjs')).href
)) as { firstVersion(): string; whyNoFirstVersion(): string | undefined };
const skip = needsRoot || (builder.whyNoFirstVersion() ?? false);

const daemonOf = (server: DebianServer): Promise<string> => server.property('holdfast', 'MainPID');

const metricsOf = (server: DebianServer): Promise<string> =>
  server.sh('curl -sS --unix-socket /run/holdfast/agent.sock http://agent/api/v1/metrics');

/** Asserts that a command fails with an error, and returns what it said. */
async function refused(server: DebianServer, line: string, error: RegExp): Promise<string> {
  const { code, said } = await server.attempt(line);
  assert.match(said, error);
  assert.equal(code, 1, said);
  return said;
}

/** Installs a light module that does nothing. */
async function installLight(server: DebianServer, name: string, boot: string): Promise<void> {
  await server.sh(`holdfast module install light -m ${name}; cd /etc/holdfast/modules/${name}
    for script in bin/start_both bin/stop_both; do echo '#!/bin/sh' >$script; done
    rm bin/prerequisites
    echo '<safe><service mode="light" boot="${boot}"><user/></service></safe>' >conf/userconfig.xml
    holdfast config ${name}; holdfast start ${name}`);
}

describe('an update under load', { skip, timeout: 900_000 }, () => {
  let world: UpdateWorld;
  let s1: DebianServer;
  let s2: DebianServer;
  let hasFailed = false;

  before(async () => {
    world = await UpdateWorld.boot(builder.firstVersion());
    ({ s1, s2 } = world);
    await world.setUp('source');
    await world.startClients();
  });
  after(() => world?.down());

  /** Each step begins where the previous one has ended. */
  function step(name: string, work: (t: TestContext) => Promise<void>): void {
    test(name, async (t) => {
      if (hasFailed) return t.skip('an earlier step has failed');
      await work(t).catch(async (error: unknown) => {
        hasFailed = true;
        t.diagnostic(await world.story());
        throw error;
      });
    });
  }

  async function installOnBoth(t: TestContext, former: string, version: string): Promise<void> {
    const daemons = await Promise.all(world.servers.map(daemonOf));
    const kept = await world.keepConnections();
    const { starts, figures } = await world.underLoad(async () => {
      await Promise.all(world.servers.map((server) => server.install(version)));
    });
    const { resets, closed, moves } = await kept.stop();
    t.diagnostic(`${former} to ${version}, both at once: ${figures}`);
    assert.deepEqual(
      { starts, resets, closed, moves },
      { starts: 0, resets: 0, closed: 0, moves: 0 },
    );
    assert.deepEqual(await Promise.all(world.servers.map(daemonOf)), daemons);
    for (const server of world.servers) {
      const [head = '', line = ''] = (await server.holdfast('status')).split('\n');
      assert.ok(head.includes(`holdfast ${version}`), head);
      const parts = '(still running: holdfastd, engine of db)';
      assert.ok(line.includes(`runs ${former}, installed ${version} ${parts}`), line);
      // The engine of the former release is not a process that bypasses the mirror.
      assert.ok(!(await statusOf(server)).alerts.some(({ id }) => id === 'module.db.held'));
    }
  }

  async function assertAgentsRun(node: string): Promise<void> {
    for (const server of world.servers) {
      assert.equal(/nodejs="(.*?)"/.exec(await metricsOf(server))?.[1], node);
    }
  }

  async function assertUpgraded(version: string, primary: DebianServer): Promise<void> {
    for (const server of world.servers) {
      const { release, modules } = await statusOf(server);
      assert.deepEqual([release?.runs, release?.next], [version, null]);
      const web = modules.find(({ name }) => name === 'web');
      assert.deepEqual([web?.readiness, web?.farm?.draining], ['Ready', false]);
      await becomes(server, 'db', server === primary ? 'PRIM' : 'SECOND');
    }
  }

  step('both servers install the package over 7f0991c, and nothing moves', async (t) => {
    await installOnBoth(t, '0.1.0', thisVersion);
    const cluster = await s2.holdfast('cluster', 'status');
    assert.match(cluster, /^s1 runs 0\.1\.0, installed .*\ns2 runs 0\.1\.0, installed /m);
    assert.match(await metricsOf(s2), /^holdfast_upgrade_pending\{runs="0\.1\.0".*\} 1$/m);
  });

  step('upgrade on the primary restarts both servers, with one swap', async (t) => {
    // A new channel would also be told of a recent swap, so it must exist before the first one.
    const alerts = '<alerts><exec name="pager" path="/bin/true"/></alerts>';
    await changeCluster(s1, '</cluster>', `${alerts}</cluster>`);
    const plan = await s1.holdfast('upgrade', '-H', '*', '--dry-run');
    assert.match(
      plan,
      /^interruption: clients of db wait .*\ninterruption: clients of web lose .*\ns2 .*: drain web, restart\ns1 .*: drain web, swap db to s2, restart\n$/,
    );
    const { starts, figures } = await world.underLoad(async () => {
      t.diagnostic(await s1.holdfast('upgrade', '-H', '*'));
    });
    t.diagnostic(`upgrade to ${thisVersion}: ${figures}`);
    assert.equal(starts, 1);
    await assertUpgraded(thisVersion, s2);
  });

  step(
    'both servers install the next version with its other Node.js, and nothing moves',
    async (t) => {
      await assertAgentsRun(process.versions.node);
      await installOnBoth(t, thisVersion, nextVersion);
      await assertAgentsRun(pinnedNode);
    },
  );

  step('an upgrade excludes a second one, survives its session, and pages nobody', async (t) => {
    const sinceMs = Date.now();
    const { starts, figures } = await world.underLoad(async () => {
      // These connections hold the drain of s1 until they are closed.
      const kept = await world.keepConnections();
      const first = s2.attempt("echo $$ >/run/session; exec holdfast upgrade -H '*'");
      const isDraining = async () => ((await moduleOf(s1, 'web')).farm?.draining ? true : null);
      await eventually('the drain of s1', isDraining, patienceMs);
      for (const server of world.servers) {
        await refused(server, 'holdfast upgrade', /another upgrade is under way on s2/);
      }
      await s2.sh('kill -HUP $(cat /run/session)');
      await first;
      const second = s1.holdfast('upgrade', '-H', '*', '--json');
      await kept.stop();
      const { servers } = JSON.parse(await second) as { servers: ServerReport[] };
      const outcomes = servers.map(({ node, outcome }) => `${node} ${outcome}`);
      assert.deepEqual(outcomes, ['s1 upToDate', 's2 upgraded']);
    });
    t.diagnostic(`upgrade to ${nextVersion}: ${figures}`);
    assert.equal(starts, 1);
    await assertUpgraded(nextVersion, s1);
    for (const server of world.servers) {
      const sent = JSON.parse(await server.holdfast('alert', 'log', '--json')) as Attempt[];
      const ofRestarts = /[/.](silent|hung|takeover|handover|restarted|refused|peer|alone|lease)$/;
      assert.deepEqual(
        sent.filter(({ key, wallMs }) => wallMs > sinceMs && ofRestarts.test(key)),
        [],
      );
    }
  });

  step('on the way back, upgrade stops at a server whose farm does not start', async () => {
    await world.stopClients();
    await Promise.all(world.servers.map((server) => server.install(thisVersion)));
    await assertAgentsRun(process.versions.node);
    const daemon = await daemonOf(s1);
    s2.writeFile('/run/broken', '');
    for (let round = 0; round < 2; round++) {
      const said = await refused(s1, "holdfast upgrade -H '*'", /s2 has not come back: .*web/);
      assert.match(said, /^s1 .* db +PRIM|^s1 .* db +ALONE/m);
    }
    assert.equal(await daemonOf(s1), daemon);
    await s2.sh('rm /run/broken; holdfast start web');
    await becomes(s2, 'db', 'SECOND');
  });

  step('a light module needs --force, and what operators have ordered stays', async () => {
    await s1.sh(`cd /etc/holdfast/modules/db/conf; sed -i 's/<service /&defaultprim="s1" /' userconfig.xml
      holdfast config db -f userconfig.xml -H '*'`);
    await installLight(s1, 'job', 'off');
    await installLight(s1, 'idle', 'on');
    await s1.sh('holdfast stop idle; holdfast farm power s1 3 -m web; holdfast farm drain s1');
    await refused(s1, "holdfast upgrade -H '*'", /HF-UPGRADE-104.* job would be down until s1/);
    assert.match(await s1.holdfast('upgrade', '-H', ' S1, s2', '--force'), /s1: runs .* is back/);
    const { modules } = await statusOf(s1);
    const states = modules.map(({ name, state }) => `${name} ${state}`);
    assert.deepEqual(states, ['db PRIM', 'idle STOP', 'job UP', 'web UP']);
    assert.equal(modules.at(-1)?.farm?.draining, true);
    await s1.holdfast('farm', 'undrain', 's1');
    const hasShare = async () => {
      const [group] = (await moduleOf(s1, 'web')).farm?.groups ?? [];
      return group?.power === 3 && group.buckets > 0 ? true : null;
    };
    await eventually('the power of s1', hasShare, patienceMs);
  });

  step('a mirror without an arbiter returns in its roles', async () => {
    await s1.sh('holdfast stop job; holdfast stop db -H s2; holdfast stop db');
    await changeCluster(s1, /<arbiter [^>]*>/, '');
    await s1.sh('holdfast second db -H s2; holdfast prim db');
    await becomes(s2, 'db', 'SECOND');
    await becomes(s1, 'db', 'PRIM');
    await refused(s1, 'holdfast upgrade -H s2 --always', /synchronous writes of db would wait/);
    await s1.holdfast('upgrade', '-H', '*', '--always', '--force');
    await assertUpgraded(thisVersion, s1);
  });
});
