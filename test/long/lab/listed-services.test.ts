/** Tests the units in SERVICES of the modules mirror, farm and light, on two servers with a real systemd. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { agentCommand } from '../../support/lab/support.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

/** Each module has a Redis, and a second service that no port check covers. `manual` is a mirror without an arbiter. */
const apps = {
  mirror: { addr: '10.50.1.1', port: 7001 },
  farm: { addr: '10.50.1.2', port: 7002 },
  light: { addr: '10.50.0.1', port: 7003 },
  manual: { addr: '10.50.0.1', port: 7004 },
};
type Name = keyof typeof apps;

async function sh(host: Host, script: string, check = true): Promise<string> {
  const argv = ['sh', '-ec', `PATH=${packageRoot}/bin:$PATH; ${script}`];
  return (await host.exec(argv, { check, timeoutMs: 90_000 })).stdout.trim();
}

describe('the units in SERVICES', {
  skip: lacksForSystemd('redis-server'),
  timeout: 600_000,
}, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s1: SystemdHost;
  let s2: SystemdHost;

  const token = async () => /hf1\.\S+/.exec(await sh(s1, 'holdfast cluster token'))?.[0];
  const status = (host: Host, name: Name) => cluster.client(host).module(name);
  const redis = (name: Name, words: string) =>
    sh(
      lab.host('s3'),
      `timeout 5 redis-cli -h ${apps[name].addr} -p ${apps[name].port} ${words}`,
      false,
    );
  const until = async (what: string, look: () => Promise<boolean>): Promise<void> => {
    const endMs = performance.now() + 90_000;
    while (!(await look())) {
      if (performance.now() > endMs) assert.fail(`waited for ${what}\n${await cluster.story()}`);
      await sleep(250);
    }
  };
  const isWell = (host: Host, name: Name) =>
    until(`${name} on ${host.name}`, async () => {
      const { state, readiness, resources } = await status(host, name);
      const isUp = state === 'SECOND' || Object.values(resources).every((one) => one === 'up');
      return readiness === 'Ready' && isUp;
    });
  const alerts = (host: Host, id: string, isOn = true) =>
    until(
      `the alert ${id}`,
      async () =>
        isOn ===
        (await cluster.client(host).status()).alerts.some((one) => one.id === `module.${id}`),
    );

  async function install(name: Name): Promise<void> {
    const { addr, port } = apps[name];
    for (const host of [s1, s2]) {
      await sh(host, `mkdir /srv/${name}`);
      const unit = (unitName: string, lines: string): void =>
        host.writeFile(`/etc/systemd/system/${unitName}.service`, `[Service]\n${lines}\n`);
      // As with Debian's unit, systemd never kills a Redis that cannot save.
      unit(
        name,
        `TimeoutStopSec=0\nExecStart=redis-server --port ${port} --dir /srv/${name} --protected-mode no`,
      );
      unit(`${name}-side`, 'ExecStart=sleep infinity');
    }
    const macros: Record<string, string> = {
      VIP: name === 'manual' ? '10.50.1.4' : addr,
      DIR: `/srv/${name}`,
      LAN: 'net2',
      PORT: String(port),
      SERVICES: `${name} ${name}-side`,
    };
    await cluster.install(name, `modules/${name === 'manual' ? 'mirror' : name}`, (xml) =>
      xml
        .replace(/(?<=<macro name="(\w+)" value=")[^"]*/g, (_, key: string) => macros[key] ?? '')
        .replace('timing="default"', 'timing="vm"'),
    );
  }

  before(async () => {
    lab = await Lab.up({ hosts: 3, lans: 2, clients: 0 });
    s1 = await SystemdHost.boot(lab.host('s1'));
    s2 = await SystemdHost.boot(lab.host('s2'));
    const node = (n: number) => `--node s${n} --lan net1=10.50.0.${n} --lan net2=10.51.0.${n}`;
    await sh(s1, `holdfast cluster init ${node(1)}`);
    await s1.startAgent();
    await sh(s2, `holdfast cluster join 10.50.0.1 --token ${await token()} ${node(2)}`);
    await s2.startAgent();
    cluster = LabCluster.of(lab, [s1, s2]);
    await cluster.connected();
  });
  after(async () => {
    await s1?.stop();
    await s2?.stop();
    await lab?.down();
  });

  describe('without an arbiter', () => {
    let epoch: number | undefined;
    const pid = (unit = 'manual') => s1.property(unit, 'MainPID');
    const serves = async (): Promise<void> => {
      await until('the data', async () => (await redis('manual', 'get last')) === 'kept');
      for (const host of [s1, s2]) await isWell(host, 'manual');
      const [one, other] = [await status(s1, 'manual'), await status(s2, 'manual')];
      assert.deepEqual([one.state, other.state, one.replica?.epoch], ['PRIM', 'SECOND', epoch]);
    };
    const isDown = (resource: string) =>
      until(resource, async () => (await status(s1, 'manual')).resources[resource] === 'down');

    before(async () => {
      await install('manual');
      await sh(s2, 'holdfast second manual');
      await sh(s1, 'holdfast prim manual');
      await isWell(s1, 'manual');
      epoch = (await status(s1, 'manual')).replica?.epoch;
      await redis('manual', 'set last kept');
      assert.equal(await redis('manual', 'save'), 'OK');
    });
    after(async () => {
      for (const host of [s1, s2]) await sh(host, 'holdfast stop manual');
    });

    test('a killed service is restarted, and one on the secondary is reported', async () => {
      const former = await pid('manual-side');
      await sh(s1, `kill -9 ${former}`);
      await sh(s2, 'systemctl start manual-side');
      await until('the restart', async () => !['0', former].includes(await pid('manual-side')));
      await serves();
      await alerts(s2, 'manual.running');
    });

    test('nothing is restarted until maintenance ends', async () => {
      await sh(s1, `holdfast checker off -m manual; kill -9 ${await pid()}`);
      await isDown('mirror.ready');
      assert.equal(await pid(), '0');
      await sh(s1, 'holdfast checker on -m manual');
      await serves();
    });

    test('a start that fails is repeated, also by the next agent, and the roles stay', async () => {
      const script = '/etc/holdfast/modules/manual/bin/start_prim';
      await sh(s1, `sed -i '1a exit 1' ${script}; kill -9 ${await pid()}`);
      await alerts(s1, 'manual.failing');
      assert.equal(s1.kill(agentCommand), 1);
      await until('the next agent', () => status(s1, 'manual').then(Boolean, () => false));
      await sh(s1, `sed -i 2d ${script}`);
      await serves();
      await alerts(s1, 'manual.failing', false);
    });

    test('an application that hangs because the replication is cut is left alone', async () => {
      const check = `<check><script ident="ping" exec="ping" when="prim" interval="1s" timeout="3s" failures="2" action="restart"/></check>`;
      await sh(
        s1,
        `cd /etc/holdfast/modules/manual
        printf '#!/bin/sh\\ntimeout 2 redis-cli -p ${apps.manual.port} ping\\n' >bin/ping; chmod +x bin/ping
        sed -i 's|</service>|${check}&|' conf/userconfig.xml; holdfast config manual`,
      );
      await serves();
      const { replica, loopCount } = await status(s1, 'manual');
      const former = await pid();
      const rule = `type filter hook input priority 0; tcp dport ${replica?.port} drop;`;
      await sh(lab.host('s2'), `nft 'table inet cut { chain in { ${rule} }; }'`);
      assert.equal(await redis('manual', 'save'), '');
      const hasActed = async () => (await status(s1, 'manual')).loopCount > loopCount;
      await until(
        'the failure',
        async () => (await status(s1, 'manual')).resources['script.ping'] === 'down' || hasActed(),
      );
      await sh(lab.host('s2'), 'nft delete table inet cut');
      await serves();
      assert.equal(await pid(), former, 'it was restarted');
    });
  });

  describe('with an arbiter', () => {
    const names = ['mirror', 'farm', 'light'] as const;
    before(async () => {
      const state = '--state /var/lib/holdfast/witness';
      await sh(
        lab.host('s3'),
        `holdfast witness join 10.50.0.1 --token ${await token()} --name w1 ${state}
        setsid holdfast witness run ${state} >/dev/null 2>&1 </dev/null &`,
      );
      await sh(
        s1,
        `holdfast cluster config | sed 's|</lans>|&<arbiter type="witness" name="w1" addr="10.50.0.3"/>|' >/run/cluster.xml
        holdfast cluster config /run/cluster.xml`,
      );
      for (const name of names) await install(name);
      await sh(s1, 'holdfast start light; holdfast start farm -H s1,s2');
      await sh(s1, 'holdfast start mirror -H s1,s2 || true; holdfast prim mirror', false);
    });

    describe('in each kind of module', { concurrency: true }, () => {
      for (const name of names) {
        test(`${name}: an administrator's orders do not count, and a killed service is restarted`, async () => {
          const sidePid = () => s1.property(`${name}-side`, 'MainPID');
          await isWell(s1, name);
          const pid = await sidePid();
          await sh(
            s1,
            `systemctl restart ${name}; systemctl stop ${name}; sleep 6; systemctl start ${name}`,
          );
          await alerts(s1, `${name}.unit:${name}`, false);
          await isWell(s1, name);
          await sh(s1, `systemctl stop ${name}`);
          await alerts(s1, `${name}.unit:${name}`);
          if (name === 'farm') {
            await until(
              'the gate to close',
              async () => (await status(s1, name)).readiness !== 'Ready',
            );
            await until('the other server', async () => (await redis(name, 'ping')) === 'PONG');
          }
          assert.equal(await s1.property(name, 'ActiveState'), 'inactive');
          await until(
            'the start',
            async () => (await status(s1, name)).resources[`unit.${name}`] === 'up',
          );
          await isWell(s1, name);
          assert.deepEqual(
            [(await status(s1, name)).loopCount, await sidePid()],
            [0, pid],
            await cluster.story(),
          );

          await sh(s1, `kill ${pid}`);
          await until('the restart', async () => !['0', pid].includes(await sidePid()));
          await isWell(s1, name);
          await until('an answer', async () => (await redis(name, 'ping')) === 'PONG');
          assert.equal((await status(s1, name)).loopCount, 1);
        });
      }
    });

    test('a swap goes back if a service on the secondary cannot be stopped', async () => {
      const folder = '/etc/systemd/system/mirror-side.service.d';
      await isWell(s2, 'mirror');
      await sh(s2, `mkdir ${folder}`);
      s2.writeFile(
        `${folder}/stay.conf`,
        '[Unit]\nRefuseManualStop=yes\n[Service]\nRestart=always\n',
      );
      await sh(s2, 'systemctl daemon-reload; systemctl start mirror-side');
      await redis('mirror', 'set last kept');
      assert.equal(await redis('mirror', 'save'), 'OK');
      const said = await sh(s1, 'holdfast swap mirror 2>&1', false);
      assert.match(said, /runs on s1 again.*mirror-side.* cannot be stopped/);
      assert.equal(await redis('mirror', 'get last'), 'kept');
      await sh(s2, `rm -r ${folder}; systemctl daemon-reload; systemctl stop mirror-side`);
      await sh(s2, 'holdfast start mirror');
    });

    for (const move of ['swap', 'takeover']) {
      test(`a Redis that was started on the secondary does not serve its old data after a ${move}`, async () => {
        const [from, to] = move === 'swap' ? [s1, s2] : [s2, s1];
        await isWell(to, 'mirror');
        await sh(to, 'systemctl restart mirror');
        await alerts(to, 'mirror.running');
        await redis('mirror', `set last ${move}`);
        assert.equal(await redis('mirror', 'save'), 'OK');
        await (move === 'swap' ? sh(from, 'holdfast swap mirror') : from.power());
        await until('an answer', async () => (await redis('mirror', 'ping')) === 'PONG');
        assert.equal(await redis('mirror', 'get last'), move);
        assert.equal(await redis('mirror', 'save'), 'OK');
        await alerts(to, 'mirror.running', false);
      });
    }
  });
});
