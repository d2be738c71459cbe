/** The mirror `app` runs with the mirror `db`, the mirror `web` after `app`, and `job` after a module of the other server. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../../../src/lab/host.ts';
import { sh, World } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../../support/lab/systemd-host.ts';

const mirror = (inner: string, attributes = ''): string =>
  `<safe><service mode="mirror" boot="auto" ${attributes}><heart timing="vm"/>${inner}</service></safe>`;
const rfs = (name: string): string =>
  `<rfs ring="8m" journal="64m"><replicated dir="/srv/${name}"/></rfs>`;
const runs = (run: string, name: string): string =>
  `<check><module name="${name}" run="${run}"/></check>`;

describe('modules that belong together', { skip: lacksForSystemd() }, () => {
  const world = new World();
  let s1: SystemdHost;
  let s2: SystemdHost;
  const api = (host: Host) => world.cluster.client(host);
  const shown = async (host: Host, name: string): Promise<string> => {
    const { state, readiness } = await api(host).module(name);
    return `${state} ${readiness}`;
  };
  const becomes = (host: Host, wanted: string, ...names: readonly string[]) =>
    world.until(async () => {
      for (const name of names) assert.equal(await shown(host, name), wanted, name);
    }, 45_000);
  const settlesOn = async (host: Host, names = ['db', 'app']): Promise<void> => {
    await becomes(host, 'PRIM Ready', ...names);
    await becomes(host === s1 ? s2 : s1, 'SECOND Ready', ...names);
  };
  /** Returns the starts and stops on a server since the last call. */
  const steps = (host: Host) => sh(host, 'touch /run/steps; xargs </run/steps; rm /run/steps');

  async function install(name: string, xml: string, hosts = 's1,s2'): Promise<void> {
    const folder = `/srv/source/${name}`;
    await world.onBoth(`mkdir -p /srv/${name} ${folder}/bin ${folder}/conf`);
    s1.writeFile(`${folder}/conf/userconfig.xml`, xml);
    const start = `[ ! -e /run/broken-${name} ] || exit 1; sleep 0.3; echo +${name} >>/run/steps`;
    const stop = `[ "$1" != force ] || exit 0; [ ${name} = db ] || sleep 1; echo -${name} >>/run/steps`;
    s1.writeFile(`${folder}/bin/start_prim`, `#!/bin/sh\n${start}\n`, 0o755);
    s1.writeFile(`${folder}/bin/stop_prim`, `#!/bin/sh\n${stop}\n`, 0o755);
    await sh(
      s1,
      `holdfast module install ${folder} -m ${name} -H ${hosts}; holdfast config ${name} -H ${hosts}`,
    );
  }

  before(async () => {
    await world.up();
    [s1, s2] = [world.primary, world.standby];
    await install('db', mirror(rfs('db')));
    await install('app', mirror(rfs('app') + runs('with', 'db')));
    await install('web', mirror(rfs('web') + runs('after', 'app')));
    await sh(s1, 'touch /srv/db/file /srv/app/file /srv/web/file');
  });
  after(() => world.down());

  test('they start in their order, and are protected', async () => {
    await sh(s1, 'for name in web app db; do holdfast start $name -H s1,s2 || true; done');
    await settlesOn(s1, ['db', 'app', 'web']);
    assert.equal(await steps(s1), '+db +app +web');
    for (const name of ['app', 'web']) await world.untilProtected(name);
    assert.deepEqual((await api(s2).module('app')).why, []);
  });

  test('a circle is refused with its path, and the configuration stays in force', async () => {
    const { signature } = await api(s1).module('db');
    s1.writeFile('/run/circle.xml', mirror(rfs('db') + runs('after', 'web')));
    const said = await sh(
      s1,
      'holdfast config db -f /run/circle.xml -H s1,s2 2>&1 || echo exit $?',
    );
    assert.match(said, /db -> web -> app -> db[^]*exit 2/);
    assert.equal((await api(s1).module('db')).signature, signature);
    assert.equal(await steps(s1), '');
  });

  test('a swap of either moves both, and what runs after them keeps running', async () => {
    for (const [name, from, to] of [
      ['app', s1, s2],
      ['db', s2, s1],
    ] as const) {
      await sh(s1, `holdfast swap ${name}`);
      assert.deepEqual([await steps(from), await steps(to)], ['-app -db', '+db +app']);
    }
  });

  test('a live drill of the follower passes', async () => {
    await sh(s1, 'holdfast drill --live --yes app');
    assert.equal(await steps(s1), '-app -db +db +app');
  });

  test('a swap is refused if the follower could not follow', async () => {
    await sh(s1, 'holdfast failover off app');
    await assert.rejects(sh(s1, 'holdfast swap db'), /HF-TOGETHER-001/);
    await assert.rejects(sh(s1, 'holdfast evacuate'), /HF-EVACUATE-001/);
    await sh(s1, 'holdfast failover on app');
    await sh(s2, 'holdfast stop app');
    for (const host of [s1, s2])
      await assert.rejects(sh(host, 'holdfast swap db'), /HF-TOGETHER-001/);
    await sh(s2, 'holdfast start app');
    await settlesOn(s1);
    assert.equal(await steps(s1), '');
  });

  test('a swap goes back if the follower does not start', async () => {
    await sh(s2, 'touch /run/broken-app');
    await assert.rejects(sh(s1, 'holdfast swap db'), /HF-TOGETHER-002/);
    await settlesOn(s1);
    await sh(s2, 'rm /run/broken-app; holdfast start app');
  });

  test('a failing follower takes its leader along, and defaultprim waits for its repair', async () => {
    const configure = (attributes: string) =>
      Promise.all(
        [s1, s2].map((host) => api(host).applyConfig('db', mirror(rfs('db'), attributes))),
      );
    await configure('defaultprim="s1"');
    await sh(s1, 'touch /run/broken-app; holdfast restart app', false);
    await settlesOn(s2);
    await steps(s2);
    await sleep(4000);
    assert.equal(await steps(s2), '');
    await sh(s1, 'rm /run/broken-app; holdfast start app');
    await settlesOn(s1);
    await configure('');
  });

  test('an evacuation moves them all', async () => {
    await sh(s1, 'holdfast evacuate');
    for (const name of ['db', 'app', 'web']) assert.equal(await shown(s2, name), 'ALONE Ready');
    await sh(s1, 'holdfast evacuate --undo');
    await settlesOn(s2, ['db', 'app', 'web']);
  });

  test('a module waits for one that only another server has', async () => {
    await install('cache', '<safe><service mode="light"/></safe>', 's2');
    await install(
      'job',
      `<safe><service mode="light">${runs('after', 'cache')}</service></safe>`,
      's1',
    );
    await sh(s1, 'holdfast start job', false);
    assert.match(await sh(s1, 'holdfast why job'), /WAIT[^]*no server serves cache/);
    await sh(s2, 'holdfast start cache');
    await becomes(s1, 'UP Ready', 'job');
  });

  test('after a power failure, they take over in their order, with their data', async () => {
    await steps(s1);
    await sh(s2, 'echo kept >/srv/app/file; sync /srv/app/file');
    await s2.power();
    await becomes(s1, 'ALONE Ready', 'db', 'app', 'web');
    assert.equal(await steps(s1), '+db +app +web');
    assert.equal(await sh(s1, 'cat /srv/app/file'), 'kept');
  });

  test('the return and the loss of the secondary stop nothing', async () => {
    await s2.boot();
    await s2.startAgent();
    await settlesOn(s1);
    await s2.power();
    await becomes(s1, 'ALONE Ready', 'db', 'app');
    assert.equal(await steps(s1), '');
  });
});
