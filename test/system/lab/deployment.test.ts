/** Tests that a set-up which fails or is interrupted leaves the servers as they were. */
import assert from 'node:assert/strict';
import { after, afterEach, before, describe, test } from 'node:test';
import type { AgentClient } from '../../../src/client/client.ts';
import { orderFor } from '../../../src/cluster/modules/archive-deployment.ts';
import { requestDeployment } from '../../../src/cluster/modules/deploy-request.ts';
import type { TogetherAnswer } from '../../../src/contract/answers/configuration.ts';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageFolder } from '../../../src/module/package.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const light = `<safe><macro name="V" value="1"/><service mode="light">
  <user><var name="V" value="%V%"/></user></service></safe>`;
const mirror = `<safe><macro name="DIR" value=""/><service mode="mirror">
  <heart timing="vm"><heartbeat name="net1" ident="flow"/></heart>
  <rfs><replicated dir="%DIR%"/></rfs><user/></service></safe>`;
/** It waits while the server has /run/hold, and fails if it has /run/fail. */
const start = `#!/bin/sh
while [ -e /run/hold ]; do touch /run/held; sleep 0.1; done
[ ! -e /run/fail ] || { echo the licence has expired; exit 1; }
touch /run/running
`;

describe('a deployment', { skip, timeout: 600_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  const on = (host: string, script: string) => sh(lab.host(host), script);
  const refusal = (words: string) => on('s1', `! holdfast ${words} 2>&1`);
  const install = (name: string) => `module install /srv/light -m ${name} --start -H s1,s2`;
  const stateOn = async (host: string, module: string) =>
    (await cluster.client(lab.host(host)).modules()).find(({ name }) => name === module)?.state ??
    'none';
  const states = async (module: string) =>
    `${await stateOn('s1', module)} ${await stateOn('s2', module)}`;
  const until = (what: string, isSo: () => boolean | Promise<boolean>) =>
    eventually(
      what,
      async () => (await Promise.resolve(isSo()).catch(() => false)) || null,
      60_000,
    );
  const untilSettled = (module: string) =>
    until('the log to go', () => !lab.host('s1').exists(`/var/lib/holdfast/deployments/${module}`));

  /** Returns when s1 runs the module and s2 is in its start script. */
  async function halfWay(words: string) {
    await on('s2', 'touch /run/hold');
    const output = sh(lab.host('s1'), `holdfast ${words} 2>&1`, false).catch(String);
    await until('s2 to start', () => lab.host('s2').exists('/run/held'));
    return { output };
  }

  before(async () => {
    lab = await Lab.up({ hosts: 2 });
    cluster = await LabCluster.start(lab);
    const s1 = lab.host('s1');
    for (const [name, xml, role] of [
      ['light', light, 'both'],
      ['mirror', mirror, 'prim'],
    ] as const) {
      s1.writeFile(`/srv/${name}/conf/userconfig.xml`, xml);
      s1.writeFile(`/srv/${name}/bin/start_${role}`, start);
      s1.writeFile(`/srv/${name}/bin/stop_${role}`, '#!/bin/sh\nrm -f /run/running\n');
    }
    s1.writeFile('/srv/mirror/bin/prestart', '#!/bin/sh\n[ ! -e /run/unfit ]\n');
  });
  afterEach(() =>
    Promise.all(lab.hosts.map((host) => sh(host, 'cd /run; rm -f fail hold held unfit running'))),
  );
  after(() => lab?.down());

  test('a failed start removes a new module everywhere, and quotes the script', async () => {
    await on('s2', 'touch /run/fail');
    const said = await refusal(install('new'));
    assert.match(said, /HF-SETUP-009.* on s2: .*the licence has expired\nhint: All changes have/);
    assert.equal(await states('new'), 'none none', 'the module must be gone');
    assert.equal(lab.host('s1').exists('/run/running'), false);
  });

  test('a module that was there before is restored, and keeps running', async () => {
    await on('s1', `holdfast ${install('old')}; holdfast stop old -H s2`);
    await on('s2', 'touch /run/fail');
    for (const more of ['', '--set V=2 --replace']) {
      assert.match(await refusal(`${install('old')} ${more}`), /the licence has expired/);
      assert.equal(await states('old'), 'UP STOP', 'the former module must stay');
      for (const host of lab.hosts) {
        const xml = host.readFile('/etc/holdfast/modules/old/conf/userconfig.xml');
        assert.equal(xml, light, 'the former files must be back');
      }
    }
  });

  test('an earlier failure does not count against the files that repair it', async () => {
    await on(
      's1',
      'touch /run/fail; holdfast module install /srv/light -m mend; ! holdfast start mend',
    );
    await on('s1', `rm /run/fail; holdfast ${install('mend')} --set V=2 --replace`);
    assert.equal(await states('mend'), 'UP UP');
  });

  for (const name of ['manual', 'automatic']) {
    test(`the ${name} mirror keeps its data after failures, and the command can be repeated`, async () => {
      if (name === 'automatic') await on('s1', 'holdfast cluster arbiter static node=s1');
      const words = `module install /srv/mirror -m ${name} --set DIR=/srv/${name} --start`;
      await on('s2', `mkdir /srv/${name}; echo precious >/srv/${name}/data; touch /run/fail`);
      assert.match(await refusal(words), /HF-SETUP-009.*the licence has expired/);
      assert.equal(await states(name), 'none none');
      await Promise.all([on('s2', 'rm /run/fail'), on('s1', 'touch /run/unfit')]);
      const said = await refusal(words);
      assert.equal(await states(name), 'STOP STOP', `the history must stay: ${said}`);
      assert.match(said, /prestart[^]*stays installed/);
      await on('s1', `rm /run/unfit; holdfast ${words}`);
      await until('both copies', async () => (await states(name)) === 'SECOND PRIM');
      assert.equal(await on('s1', `cat /srv/${name}/data`), 'precious');
      await on(
        's1',
        `holdfast stop ${name}; holdfast stop ${name} -H s2; holdfast module remove ${name} -H '*'`,
      );
    });
  }

  test('the console installs a module nowhere if one server cannot store it', async (t) => {
    await on(
      's2',
      'mkdir -p /etc/holdfast/modules; mount --bind -o ro /etc/holdfast/modules /etc/holdfast/modules',
    );
    t.after(() => on('s2', 'umount /etc/holdfast/modules'));
    const json = { template: 'light', xml: light };
    const { applied, servers } = await cluster
      .client(lab.host('s1'))
      .ask<TogetherAnswer>({ method: 'POST', path: '/cluster/modules/form', json });
    assert.deepEqual(
      [applied, ...servers.map(({ errors }) => errors[0]?.code)],
      [false, undefined, 'HF-MODULE-020'],
    );
    assert.equal(await states('form'), 'none none');
  });

  test('the command undoes a failure itself if its agent lacks the route', async () => {
    const client = cluster.client(lab.host('s1'));
    const older: AgentClient = {
      ...client,
      ask: (call) => client.ask({ ...call, path: call.path.replace(/deploy$/, 'unknown') }),
    };
    await on('s1', 'cp -r /srv/light /srv/large; head -c 4M /dev/urandom >/srv/large/conf/data');
    await on('s2', 'touch /run/fail');
    const archive = await packageFolder('large', lab.host('s1').path('/srv/large'));
    for (const agent of [older, client]) {
      const { errors } = await requestDeployment(
        agent,
        'large',
        orderFor(archive, ['s1', 's2'], 'ready'),
      );
      assert.match(errors[0]?.message ?? '', /the licence has expired/);
      assert.equal(await states('large'), 'none none');
    }
  });

  test('a module that somebody has edited meanwhile is left alone', async () => {
    const { output } = await halfWay(install('edited'));
    await on('s1', `echo '<!-- mine -->' >>/etc/holdfast/modules/edited/conf/userconfig.xml`);
    await on('s2', 'touch /run/fail; rm /run/hold');
    const said = await output;
    assert.equal(await states('edited'), 'UP none', 'the edited module must stay');
    assert.match(said, /The module stays on s1/);
  });

  test('the agent undoes a failure after the command was killed', async () => {
    const { output } = await halfWay(install('orphan'));
    assert.ok(lab.host('s1').kill(/module install/) > 0);
    await output;
    await on('s2', 'touch /run/fail; rm /run/hold');
    await untilSettled('orphan');
    assert.equal(await states('orphan'), 'none none');
    await until('the reason', async () =>
      /set-up failed.*orphan.*licence/.test(await on('s1', 'holdfast events')),
    );
  });

  test('the next agent undoes what a killed one has begun', async () => {
    const { output } = await halfWay(install('crash'));
    assert.equal(lab.host('s1').kill(/^\S*node .*agent\.js/), 1);
    assert.match(await output, /HF-SETUP-011/);
    await on('s2', 'rm /run/hold');
    await untilSettled('crash');
    assert.equal(await stateOn('s2', 'crash'), 'none', 'the module must be gone');
    assert.equal(await stateOn('s1', 'crash'), 'none');
  });

  test('a server that loses its power is put back when it returns', async () => {
    const { output } = await halfWay(install('cut'));
    await lab.host('s2').power();
    assert.match(await output, /HF-SETUP-010.* on s2/);
    assert.equal(await stateOn('s1', 'cut'), 'none');
    await lab.host('s2').boot();
    await cluster.startAgent(lab.host('s2'));
    await untilSettled('cut');
    assert.equal(await states('cut'), 'none none');
  });

  test('an agent that was away for long leaves a module alone that is in service', async () => {
    const { output } = await halfWay(install('late'));
    await Promise.all([lab.host('s1').power(), output]);
    await on('s2', 'rm /run/hold');
    await until('s2 to serve', async () => (await stateOn('s2', 'late')) === 'UP');
    await lab.host('s1').boot();
    await on('s1', 'touch -d yesterday /var/lib/holdfast/deployments/late');
    await cluster.startAgent(lab.host('s1'));
    await untilSettled('late');
    assert.equal(await stateOn('s2', 'late'), 'UP', 'the module must stay in service');
  });
});
