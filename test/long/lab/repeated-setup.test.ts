/** Sets up modules with one command each, and repeats the commands of a set-up on a running cluster. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { skip } from '../../support/lab/support.ts';

const files = `<safe><macro name="DIR" value=""/><service mode="mirror">
  <heart timing="vm"><heartbeat name="net1" ident="flow"/></heart>
  <rfs><replicated dir="%DIR%"/></rfs><user/></service></safe>`;

describe('a set-up that is repeated', { skip, timeout: 280_000 }, () => {
  let lab: Lab;
  const on = (host: string, script: string) => sh(lab.host(host), script);
  const changed = async (words: string, host = 's1') =>
    (JSON.parse(await on(host, `holdfast ${words} --json`)) as { changed: boolean }).changed;
  const twice = async (words: string) =>
    assert.deepEqual([await changed(words), await changed(words)], [true, false]);
  const refusal = (words: string, host = 's1') => on(host, `! holdfast ${words} 2>&1`);
  const mirror = (name: string) =>
    `module install /srv/files -m ${name} --set DIR=/srv/${name} --start`;
  const store = (host: string, name: string) =>
    on(host, `mkdir /srv/${name}; echo ${host} >/srv/${name}/from`);

  before(async () => {
    lab = await Lab.up({ hosts: 2 });
    await LabCluster.start(lab);
    await on('s1', `mkdir -p /srv/files/conf; echo '${files}' >/srv/files/conf/userconfig.xml`);
  });
  after(() => lab?.down());

  test('a server joins its own cluster again with a token that admits nobody, but no other cluster', async () => {
    const issued = /hf1\.(\S+)/.exec(await on('s1', 'holdfast cluster token'))?.[1] ?? '';
    const join = (zeros: number) =>
      `cluster join 10.50.0.1 --node s2 --token hf1.${Buffer.from(issued, 'base64url').fill(0, 0, zeros).toString('base64url')}`;
    assert.equal(await changed(join(32), 's2'), false);
    const others = [
      join(64),
      `${join(32)} --node s1`,
      `${join(32)} --on x`,
      'cluster init --node s2',
    ];
    for (const words of others) assert.match(await refusal(words, 's2'), /HF-CLUSTER-001/);
  });

  for (const [name, arbiter] of [
    ['manual', null],
    ['automatic', 'Static Node=s1'],
  ] as const) {
    test(`the ${name} mirror whose servers both have files waits until somebody chooses`, async () => {
      if (arbiter !== null) await twice(`cluster arbiter ${arbiter}`);
      await Promise.all([store('s1', name), store('s2', name)]);
      assert.match(await refusal(mirror(name)), /HF-SETUP-008/);
      for (const host of ['s1', 's2']) assert.equal(await on(host, `cat /srv/${name}/from`), host);
      await on('s2', `holdfast prim ${name}`);
      await on('s1', `holdfast second fullsync ${name}`);
      assert.equal(await changed(mirror(name)), false);
      assert.equal(await on('s1', `cat /srv/${name}/from`), 's2');
      await on('s1', `holdfast stop ${name} -H '*'; holdfast module remove ${name} -H '*'`);
    });

    test(`the ${name} mirror starts with the primary that a deployment names`, async () => {
      const own = `${name}2`;
      await Promise.all([store('s1', own), store('s2', own)]);
      assert.match(await refusal(mirror(own)), /HF-SETUP-008/);
      const servers = ['s1', 's2'].map((node) => ({ node, archive: 'installed' }));
      const order = JSON.stringify({ servers, primary: 's2' });
      const url = `http://agent/api/v1/cluster/modules/${own}/deploy`;
      const said = await on(
        's1',
        `curl -s --unix-socket /run/holdfast/agent.sock --json '${order}' ${url}`,
      );
      assert.match(said, /"errors":\[\]/);
      assert.equal(await on('s1', `cat /srv/${own}/from`), 's2');
      await on('s1', `holdfast stop ${own} -H '*'; holdfast module remove ${own} -H '*'`);
    });
  }

  test('the only server with files becomes the first primary', async () => {
    await store('s2', 'one');
    await twice(mirror('one'));
    assert.equal(await on('s1', 'cat /srv/one/from'), 's2');
  });

  test('a wrong or missing value installs nothing', async () => {
    const install = 'module install redis -m cache --start';
    assert.match(await refusal(install), /HF-SETUP-006[^]*--set VIP=/);
    assert.match(await refusal(`${install} --set VIPP=1`), /HF-CLI-005.*VIP, DIR/);
    const unusable = `--set VIP=${lab.vip(1)} --set DIR=/srv/files/conf/userconfig.xml`;
    assert.match(await refusal(`${install} ${unusable}`), /HF-SETUP-007.*ENOTDIR/);
    assert.doesNotMatch(await on('s1', `holdfast module list -H '*'`), /cache/);
  });

  test('a ready-made mirror starts with one command, and says what its clients still need', async () => {
    const install = `module install redis --set vip=${lab.vip(1)} --start`;
    assert.match(await on('s1', `holdfast ${install}`), /note: Without a password/);
    const secured = `${install} --set 'PASSWORD=a&b=<' --replace`;
    const [, restart = ''] =
      /`(holdfast restart .*)`/.exec(await on('s1', `holdfast ${secured}`)) ?? [];
    await on('s1', `${restart}; holdfast ${secured}`);
    assert.equal(await changed(secured), false);
    assert.equal(await on('clients', `redis-cli -h ${lab.vip(1)} -a 'a&b=<' ping`), 'PONG');
  });

  test('a running farm accepts the same module, but a different one only with --replace', async () => {
    const install = `module install nginx_farm -m web --set VIP=${lab.vip(2)}`;
    await twice(`${install} --start`);
    assert.equal(await changed(install, 's2'), false);
    assert.equal(await changed(`${install} --replace`), false);
    assert.match(await refusal(`${install} --set GRACE=3 --start`), /HF-MODULE-003/);
    await on('s1', 'echo >>/etc/holdfast/modules/web/bin/stop_both');
    assert.match(await refusal(install), /HF-MODULE-003/);
    await twice(`${install} --replace`);
  });
});
