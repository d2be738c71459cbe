/**
 * Tests a server whose data is not mounted when it starts: it leaves the service to the other one.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { dir, module as name, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('data that is not mounted', { skip, timeout: 300_000 }, () => {
  let mirror: Pair;
  before(async () => {
    mirror = await Pair.up({ arbiter: 'directory' });
  });
  after(async () => mirror?.down());

  test('unmounted under the primary: it ceases to serve, and the service comes back with all that was acknowledged', async () => {
    const { a, b } = mirror;
    await mirror.ready();
    await mirror.sh(a, `echo first >${dir}/first && sync ${dir}/first`);
    // Unmounts the data in the namespace of the host's own processes, which includes the agent and
    // the engine. The directory underneath is read-only.
    const stray = await mirror.sh(a, `umount -l ${dir} && echo stray >${dir}/stray`);
    assert.match(stray.stderr, /Read-only file system/);
    const serving = await eventually('a primary that writes through its engine', async () => {
      for (const host of [a, b]) {
        // oxlint-disable-next-line no-await-in-loop
        const { stdout } = await mirror.sh(host, `findmnt -no FSTYPE ${dir} || true`);
        // oxlint-disable-next-line no-await-in-loop
        if (stdout.includes('fuse') && (await mirror.shown(host)) !== 'SECOND Ready') return host;
      }
      return null;
    });
    assert.equal((await mirror.sh(serving, `cat ${dir}/first`)).stdout, 'first\n');
    await mirror.settled();
    const [here, there] = await Promise.all([a, b].map((host) => mirror.sh(host, `ls ${dir}`)));
    assert.equal(here?.stdout, there?.stdout);
    if (serving === b) await mirror.cluster.client(a).swap(name, true);
    await mirror.settled();
  });

  test('after a loss of power the former primary claims nothing, and the other one serves', async () => {
    const { a, b, cluster } = mirror;
    await mirror.ready();
    await mirror.sh(a, `echo before >${dir}/kept && sync ${dir}/kept`);
    const { pair } = await mirror.status(a);
    assert.deepEqual(pair?.record?.inSync, [a.name, b.name]);
    await Promise.all([a.power(), b.power()]);
    await a.boot();
    await a.exec(['mkdir', '-p', dir]);
    await cluster.startAgent(a);
    await mirror.becomes(a, 'WAIT NotReady');
    assert.match((await mirror.status(a)).why.join(), /data is not the directory that this copy/);
    await assert.rejects(cluster.client(a).prim(name, false), { code: 'HF-MIRROR-129' });
    await assert.rejects(cluster.client(a).prim(name, true), { code: 'HF-MIRROR-129' });
    assert.equal((await mirror.sh(a, `ls -A ${dir}`)).stdout, '');

    await mirror.boot(b);
    await mirror.becomes(b, 'ALONE Ready');
    await mirror.sh(b, `echo after >>${dir}/kept && sync ${dir}/kept`);
    assert.equal(await mirror.shown(a), 'WAIT NotReady');
    assert.equal((await mirror.sh(a, `ls -A ${dir}`)).stdout, '');

    // The server recovers without a command.
    await mirror.mountData(a);
    await mirror.becomes(a, 'SECOND Ready', 60_000);
    await mirror.becomes(b, 'PRIM Ready');
    for (const host of [a, b]) {
      assert.equal((await mirror.sh(host, `cat ${dir}/kept`)).stdout, 'before\nafter\n');
    }
  });
});
