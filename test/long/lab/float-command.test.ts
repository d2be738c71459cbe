/** Tests `holdfast float` and `unfloat` against real agents. Each test continues from the one before. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { cli } from '../../support/cli/fake.ts';
import { holdersOf } from '../../support/lab/beside-keepalived.ts';
import { eventually, skip } from '../../support/lab/support.ts';

describe('holdfast float', { skip, timeout: 240_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let vip: string;
  before(async () => {
    lab = await Lab.up({ hosts: 3, lans: 2, clientAddresses: 1 });
    cluster = await LabCluster.start(lab, { heartbeatMs: 200, leaseMs: 600 });
    vip = lab.vip();
  });
  after(() => lab?.down());

  const run = (...args: readonly string[]) => cli(cluster.client(lab.host('s1')), args);
  /** Returns whether anything has changed, the holder, and the action on each server. */
  async function float(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await run('float', ...args, '--json');
    assert.equal(code, 0, err);
    const { changed, holder, servers } = JSON.parse(out) as {
      changed: boolean;
      holder: string;
      servers: { node: string; action: string }[];
    };
    return `${changed} ${holder} ${servers
      .map(({ node, action }) => `${node}:${action}`)
      .sort()
      .join(' ')}`;
  }
  const installed = () =>
    Promise.all(
      lab.hosts.map(async (host) =>
        (await cluster.client(host).modules()).map(({ signature }) => signature).join(),
      ),
    );
  const heldBy = (server: string, addr = vip) =>
    eventually(
      `${server} to hold ${addr}`,
      async () => (await holdersOf(lab, addr)) === server || null,
    );

  test('a refusal or a dry run installs nothing', async () => {
    await lab.host('s3').exec(['ip', 'addr', 'add', lab.vip(5), 'dev', lab.host('s3').device()]);
    for (const [args, cause] of [
      [['10.0.0.300'], /not an IP address/],
      [['192.0.2.9'], /HF-FLOAT-008/],
      [[`${vip}@absent0`], /absent0/],
      [[lab.host('s2').address()], /HF-CONFIG-081/],
      [[lab.vip(5)], /belongs to another machine/],
      [[vip, '--unit', 'no-such-unit'], /knows no service no-such-unit/],
      [[vip, '--check', '/usr/local/bin/typo -q'], /program \/usr\/local\/bin\/typo does not/],
      [[vip, '--notify', 'no-such-program'], /program no-such-program does not/],
      [[vip, '--servers', 's1'], /HF-FLOAT-001/],
      [[vip, '--prefer', 's9'], /s9/],
      [[vip, '--preempt'], /without --prefer/],
      [[vip, '--check', 'true', '--interval', '1ms'], /100ms/],
    ] as const) {
      const { code, err } = await run('float', ...args);
      assert.match(err, cause);
      assert.notEqual(code, 0, err);
    }
    assert.match(
      (await run('float', vip, '--dry-run')).out,
      /s3 +install and start[^]*two holders/,
    );
    assert.deepEqual(await installed(), ['', '', '']);
  });

  test('the preferred server gets the address, and a repetition changes nothing', async () => {
    const args = [vip, '--servers', 'S1, s2', '--prefer', 's2', '--check', 'sleep 0.3'];
    assert.equal(await float(...args), 'true s2 s1:install s2:install');
    assert.equal(await holdersOf(lab, vip), 's2');
    assert.equal(await float(...args), 'false s2 s1:none s2:none');
    await run('stop');
    assert.equal(await float(...args), 'true s2 s1:start s2:none');
  });

  test('other options and another server need no stop', async () => {
    assert.match(
      (await run('float', vip, '--unit', 'no-such-unit', '--servers', 's2,s3')).err,
      /on s3: systemd knows no/,
    );
    const args = [vip, '--notify', 'echo >>/run/told 100%', '--prefer', 's3'];
    assert.equal(await float(...args), 'true s2 s1:update s2:update s3:install');
    await float(...args, '--preempt', '0.5s');
    await heldBy('s3');
    await eventually(
      'the script',
      async () => lab.host('s3').readFile('/run/told').endsWith('100% MASTER\n') || null,
    );
  });

  test('a failure half-way restores the former module', async () => {
    const former = await installed();
    const failOnce = '#!/bin/sh\n! mkdir /run/failed\n';
    lab.host('s2').writeFile(`/etc/holdfast/modules/float-${vip}/bin/prestart`, failOnce, 0o755);
    assert.match(
      (await run('float', vip, lab.vip(2))).err,
      /HF-CLI-037.*did not start on s2: .*prestart/,
    );
    assert.deepEqual(await installed(), former);
    await heldBy('s3');
    assert.equal(await holdersOf(lab, lab.vip(2)), '');
  });

  test('addresses are added on their own devices, and a server leaves', async () => {
    const second = lab.host('s1').address(1).replace(/\d+$/, '200');
    const addrs = [vip, lab.vip(2), second, lab.vip(1, 6)];
    assert.equal(
      await float(...addrs, '--servers', 's1,s2'),
      'true s1 s1:restart s2:restart s3:remove',
    );
    for (const addr of addrs) await heldBy('s1', addr);
    const { stdout } = await lab.host('s1').exec(['ip', 'addr', 'show', lab.host('s1').device(1)]);
    assert.ok(stdout.includes(second), stdout);
    assert.equal(
      await float(addrs.toReversed().join(), '--servers', 's2,s1'),
      'false s1 s1:none s2:none',
    );
  });

  test('unfloat removes everything, and can be repeated', async () => {
    assert.match((await run('unfloat', vip, '--json')).out, /"changed": true/);
    assert.deepEqual([await installed(), await holdersOf(lab, vip)], [['', '', ''], '']);
    assert.match((await run('unfloat', vip, '--json')).out, /"changed": false/);
  });

  test('other modules are neither replaced nor removed', async () => {
    await cluster.install('own', 'modules/float', { VIP: vip });
    assert.match((await run('float', vip)).err, /HF-FLOAT-002/);
    assert.match((await run('unfloat', 'own')).out, /removed from s1, s2, s3/);
    const v6 = lab.vip(1, 6);
    await cluster.install('own', 'modules/float', { VIP: v6.toUpperCase() });
    assert.match((await run('unfloat', v6)).out, /own is removed/);
    await cluster.install('own', 'modules/light', {});
    assert.match((await run('unfloat', 'own')).err, /HF-FLOAT-006/);
  });

  test('a server that is off must be left out, and checks that fail everywhere are reported', async () => {
    await lab.power('s3');
    assert.equal((await run('float', vip)).code, 69);
    const { out, err } = await run('float', vip, '--servers', 's1,s2', '--check', 'false');
    assert.match(out, /s1 +install and start +unfit; check: /);
    assert.match(err, /HF-FLOAT-004[^]*HF-FLOAT-005/);
  });
});
