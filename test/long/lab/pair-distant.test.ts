/** Tests a distant copy of an automatic mirror: it follows whichever server is primary. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { parseClusterConfig, renderClusterXml } from '../../../src/config/cluster.ts';
import type { ArbiterConfig, Lan } from '../../../src/config/model.ts';
import type { ModuleStatus } from '../../../src/contract/agent.ts';
import { LabCluster, setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const name = 'db';
const dir = '/run/data';
const limitMs = 90_000;

describe('a distant copy of a mirror that decides for itself', { skip, timeout: 500_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let a: Host;
  let b: Host;
  let c: Host;

  const sh = async (host: Host, script: string): Promise<string> =>
    (await host.exec(['sh', '-c', script])).stdout;
  const status = (host: Host): Promise<ModuleStatus> => cluster.client(host).module(name);
  const becomes = (host: Host, wanted: string): Promise<true> => {
    let last = '';
    const look = async (): Promise<true | null> => {
      const { state, readiness, why } = await status(host);
      last = `${state} ${readiness}: ${why.join('; ')}`;
      return `${state} ${readiness}` === wanted ? true : null;
    };
    return eventually(`${host.name} to be ${wanted}`, look, limitMs).catch((error: unknown) => {
      throw new Error(`${String(error)}; it is ${last}`);
    });
  };
  /** Waits until the primary reports that the distant copy is complete, and checks that it is. */
  const hasAll = async (primary: Host): Promise<void> => {
    let last = '';
    const look = async (): Promise<true | null> => {
      const [copy] = (await status(primary)).replica?.distant ?? [];
      last = JSON.stringify(copy);
      return copy?.inSync === true && copy.lagBytes === 0 && copy.resync === null ? true : null;
    };
    await eventually(`the copy of ${primary.name} to have all`, look, limitMs).catch(
      (error: unknown) => {
        throw new Error(`${String(error)}; it says ${last}`);
      },
    );
    await eventually('the copy to be equal', async () => {
      const [here, there] = await Promise.all(
        [primary, c].map((host) => sh(host, `cat ${dir}/log`)),
      );
      return here === there ? true : null;
    });
    assert.equal((await status(c)).replica?.peer, primary.name);
  };
  const write = (host: Host, line: string): Promise<string> =>
    sh(host, `echo ${line} >>${dir}/log && sync ${dir}/log`);
  const comesBack = async (host: Host): Promise<void> => {
    await host.boot();
    await host.keep(dir);
    await cluster.startAgent(host);
  };

  /** Checks that this server answers clients at the virtual IP. */
  const answers = async (host: Host): Promise<void> => {
    const address = { server: lab.vip(1), port: 1080 } as const;
    const pace = { count: 1, intervalMs: 100, timeoutMs: 100 } as const;
    const load = await lab.load({ kind: 'tcp', ...address, ...pace });
    await load.until(({ clientsByServer }) => clientsByServer[host.name] === 1, 30_000);
    await load.stop();
  };
  /** Creates an empty register. */
  const register = (folder: string): ArbiterConfig => {
    const path = join(lab.dir, folder);
    mkdirSync(path);
    writeFileSync(join(path, 'holdfast-register'), '');
    return { type: 'directory', path };
  };
  const setArbiter = async (folder: string | null): Promise<void> => {
    const { config } = parseClusterConfig(await cluster.client(a).clusterXml());
    assert.ok(config !== null);
    const arbiter = folder === null ? null : register(folder);
    await cluster.client(a).applyClusterXml(renderClusterXml({ ...config, arbiter }));
  };

  before(async () => {
    lab = await Lab.up({ hosts: 3, lans: 2, clients: 1 });
    cluster = await LabCluster.start(lab, { arbiter: register('first') });
    [a, b, c] = cluster.hosts as [Host, Host, Host];
    const { config } = parseClusterConfig(await cluster.client(a).clusterXml());
    assert.ok(config !== null);
    const on = (lan: number, hosts: readonly Host[]): Lan['nodes'] =>
      config.nodes.flatMap(({ id, name: node }) => {
        const addr = hosts.find((host) => host.name === node)?.address(lan);
        return addr === undefined ? [] : [{ node: id, addr, laddr: addr }];
      });
    const lans: Lan[] = [
      { name: 'wan', command: true, nodes: on(0, [a, b, c]) },
      { name: 'lan', command: false, nodes: on(1, [a, b]) },
    ];
    await cluster.client(a).applyClusterXml(renderClusterXml({ ...config, lans }));
    await cluster.until('all nodes to have the same networks', (statuses) =>
      statuses.every(({ peers }) =>
        peers.every(({ reach, connected, sameConfig }) =>
          reach === 'self' ? true : connected && sameConfig === true && reach === 'both',
        ),
      ),
    );
    for (const host of cluster.hosts) await host.keep(dir);
    const macros = { VIP4: lab.vip(1), VIP6: lab.vip(1, 6), TOOL: toolPath() };
    await cluster.install(name, 'test/fixtures/modules/lab_pair', (xml) =>
      setMacros(xml, macros)
        .replace('<heartbeat name="net1"', '<heartbeat name="lan"')
        .replace(' sendtimeout="3s"', '')
        .replace('</rfs>', '<distant node="s3" lan="wan"/></rfs>'),
    );
  });
  after(async () => lab?.down());

  test('it is run by hand, and gets what the primary writes', async () => {
    await cluster.startModule(name, [a, b]);
    await cluster.client(a).prim(name, false);
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    await cluster.client(c).second(name, 'plain');
    await write(a, 'first');
    await becomes(c, 'SECOND Ready');
    await hasAll(a);
  });

  test('it follows the one that takes over, with all that was acknowledged', async () => {
    await write(a, 'acknowledged');
    await a.power();
    await becomes(b, 'ALONE Ready');
    await write(b, 'after');
    await hasAll(b);
    assert.equal(await sh(c, `cat ${dir}/log`), 'first\nacknowledged\nafter\n');
    await comesBack(a);
    await becomes(a, 'SECOND Ready');
    await becomes(b, 'PRIM Ready');
    await hasAll(b);
  });

  test('it follows a swap', async () => {
    await cluster.client(b).swap(name, true);
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    await write(a, 'swapped');
    await hasAll(a);
  });

  test('networks in another order: each is the same to all, and nothing else happens', async () => {
    const { config } = parseClusterConfig(await cluster.client(a).clusterXml());
    assert.ok(config !== null);
    // s3 is only on the second network, which comes first after this change.
    const lans = config.lans.toReversed();
    const before = (await cluster.client(a).events({ module: name, limit: 1 })).at(-1)?.seq;
    await cluster.client(a).applyClusterXml(renderClusterXml({ ...config, lans }));
    await cluster.until('all to hear each other on each network', (statuses) =>
      statuses.every(
        ({ peers, alerts }) =>
          peers.every(({ lans: shown, sameConfig }) => sameConfig && shown.every(({ up }) => up)) &&
          !alerts.some(({ id }) => /^(lan|peer)\./.test(id)),
      ),
    );
    const events = await cluster.client(a).events({ module: name, after: before ?? 0 });
    const moves = events.filter(({ kind, seq }) => kind === 'transition' && seq > (before ?? 0));
    assert.deepEqual(moves, []);
  });

  test('a third server on the network of the mirror is refused; forced, the mirror goes on', async () => {
    const xml = await cluster.client(a).clusterXml();
    const { config } = parseClusterConfig(xml);
    assert.ok(config !== null);
    const addr = c.address(1);
    const lans = config.lans.map((lan) =>
      lan.name === 'lan' ? { ...lan, nodes: [...lan.nodes, { node: 2, addr, laddr: addr }] } : lan,
    );
    const wrong = renderClusterXml({ ...config, lans });
    await assert.rejects(cluster.client(a).applyClusterXml(wrong), { code: 'HF-CLUSTER-020' });
    await cluster.client(a).applyClusterXml(wrong, 'cluster', true);
    const goesOn = (): Promise<unknown> =>
      eventually('the mirror to go on with an alert', async () => {
        const { alerts, modules } = await cluster.client(a).status();
        const state = modules.find((module) => module.name === name)?.state;
        return state === 'PRIM' && alerts.some(({ id }) => id === `module.${name}.cluster`)
          ? true
          : null;
      });
    await goesOn();
    const { startedWallMs } = await cluster.client(a).status();
    assert.equal(a.kill(agentCommand), 1);
    await eventually('a new agent', async () => {
      const next = await cluster
        .client(a)
        .status()
        .catch(() => null);
      return next !== null && next.startedWallMs !== startedWallMs ? true : null;
    });
    await goesOn();
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    await cluster.client(a).applyClusterXml(xml);
    await eventually('the alert to end', async () =>
      (await cluster.client(a).status()).alerts.some(({ id }) => id === `module.${name}.cluster`)
        ? null
        : true,
    );
    await hasAll(a);
  });

  test('it knows at once that both servers are gone, and is reached by their address once it is primary', async () => {
    await Promise.all([a.power(), b.power()]);
    await becomes(c, 'SECOND Transient');
    const { replica, why } = await status(c);
    // The engine itself waits for `sendtimeout` before it reports the loss.
    assert.equal(replica?.engine['peer'], 'connected');
    assert.equal(replica?.peerState, 'lost');
    assert.match(why.join(), /s1 is not connected.*: this copy may be outdated/);
    await cluster.client(c).command(name, 'stop');
    await assert.rejects(cluster.client(c).prim(name, false), { code: 'HF-MIRROR-026' });
    await cluster.client(c).prim(name, false, true);
    await becomes(c, 'ALONE Ready');
    await write(c, 'disaster');
    await answers(c);
    // The next agent continues to use the address.
    const { startedWallMs } = await cluster.client(c).status();
    assert.equal(c.kill(agentCommand), 1);
    await eventually('a new agent', async () => {
      const next = cluster.client(c).status();
      const startedMs = await next.then(
        (said) => said.startedWallMs,
        () => startedWallMs,
      );
      return startedMs === startedWallMs ? null : true;
    });
    await becomes(c, 'ALONE Ready');
    await answers(c);
  });

  test('while it is primary, servers that return claim nothing', async () => {
    await Promise.all([comesBack(a), comesBack(b)]);
    for (const host of [a, b]) {
      await becomes(host, 'WAIT NotReady');
      await eventually('it to say why', async () =>
        /the distant copy on s3 is primary/.test((await status(host)).why.join()) ? true : null,
      );
    }
    assert.equal((await status(c)).state, 'ALONE');
  });

  test('the way back is that of the manual, and the distant server serves until the end of it', async () => {
    const stop = (host: Host): Promise<unknown> => cluster.client(host).command(name, 'stop');
    await Promise.all([stop(a), stop(b)]);
    await setArbiter(null);
    await cluster.client(a).second(name, 'fullsync');
    await becomes(c, 'PRIM Ready');
    await becomes(a, 'SECOND Ready');
    await write(c, 'on the way back');
    await answers(c);
    await stop(c);
    await stop(a);
    await setArbiter('second');
    await cluster.client(a).prim(name, false, true);
    await becomes(a, 'ALONE Ready');
    await answers(a);
    await cluster.client(b).second(name, 'fullsync');
    await cluster.client(c).second(name, 'fullsync');
    await becomes(a, 'PRIM Ready');
    await becomes(b, 'SECOND Ready');
    await hasAll(a);
    assert.match(await sh(b, `cat ${dir}/log`), /disaster\non the way back\n$/);
  });

  test('what it did in a drill is given up there, and the servers go on with what they have', async () => {
    await Promise.all([a.power(), b.power()]);
    await cluster.client(c).command(name, 'stop');
    await cluster.client(c).prim(name, false, true);
    await write(c, 'drill');
    await comesBack(a);
    await becomes(a, 'WAIT NotReady');
    await cluster.client(c).command(name, 'stop');
    await becomes(a, 'ALONE Ready');
    assert.equal(await sh(a, `tail -1 ${dir}/log`), 'on the way back\n');
  });
});
