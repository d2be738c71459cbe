/** `protect docker` with Debian's Docker, while a client commits rows. The tests build on each other. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Contract } from '../support/lab/contract/contract.ts';
import { vip } from '../support/lab/contract/row.ts';
import { ProtectWorld, said, stateOf, unitFile } from '../support/lab/protect.ts';
import { sh } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd } from '../support/lab/systemd-host.ts';
import { composeUp, pageAt, type Suite, shop, webImage, withDocker } from './docker-world.ts';

/** With `inContainerd`, Docker keeps its images as a new installation of version 29 does. */
export function testDocker(suite: Suite, inContainerd = false): void {
  const features = { features: { 'containerd-snapshotter': inContainerd } };
  const settings = (more = {}) =>
    `mkdir -p /etc/docker; echo '${JSON.stringify({ ...features, ...more })}' >/etc/docker/daemon.json`;
  const command = inContainerd
    ? shop.command.replace('docker', 'containerd docker -m docker')
    : shop.command;
  describe(`Docker on ${suite}${inContainerd ? ', with images in containerd' : ''}`, {
    skip: lacksForSystemd(),
    timeout: 1_200_000,
  }, () => {
    const world = new ProtectWorld();
    let steps: Contract;
    const run = (script: string) => sh(world.primary, script);
    const holdfast = (command: string) => said(world.primary, command);
    const startsOf = () =>
      run(`docker inspect -f '{{.State.StartedAt}}' $(docker ps -qf name=shop)`);
    const untilRisk = (risk: RegExp) =>
      world.until(async () => assert.match(await world.inspected('docker'), risk));
    const isServed = async (version: number, host = vip): Promise<void> => {
      await steps.client.isServed();
      await world.untilServed(`${host}:8000`, `version ${version}`);
    };
    const swap = async (): Promise<void> => {
      await world.until(async () => assert.doesNotMatch(await holdfast('swap docker'), /error\[/));
      await steps.settled();
    };
    const asServers = 'mount --make-rshared /';

    before(async () => {
      await world.up({ front: true, system: withDocker(suite) });
      await world.onBoth(
        `${asServers}; ${settings()}; systemctl enable --now docker.socket docker`,
      );
      await run(shop.given);
      await world.until(() => run(shop.fill));
      steps = new Contract(world, 'docker', shop);
      steps.client.start();
      await isServed(1, world.primary.address());
    });
    after(async () => {
      await steps?.client.stop();
      await world.down();
    });

    test('what would not survive a move is refused before anything is restarted', async () => {
      const former = await startsOf();
      await sh(world.standby, `${webImage(0)}; docker create --name own web sh`);
      await run(
        `docker run -d --name local -p ${world.primary.address()}:8001:80 --init web sleep 999
        ${settings({ 'live-restore': true })}; systemctl reload docker`,
      );
      await world.until(() => run(`docker info | grep 'Live Restore Enabled: true'`));
      const plan = await holdfast(command);
      assert.match(plan, /container local publishes a port at 10\.50\.0\.1/);
      assert.match(plan, /"live-restore" to false/);
      await run(
        `docker rm -f local; ${settings({ 'live-restore': false })}; systemctl reload docker`,
      );
      assert.match(await holdfast(command), /error.*s2 .*It has containers of its own/);
      await sh(world.standby, 'docker rm own');
      assert.match(await holdfast(`${command} --farm`), /HF-PROTECT-044/);
      if (inContainerd) assert.match(await holdfast(shop.command), /protect containerd docker/);
      assert.equal(await startsOf(), former);
    });

    test('one command moves the engine and the project, and a drill proves them', async (t) => {
      steps.client.address = vip;
      const plan = await holdfast(command);
      assert.match(plan, /\/var\/lib\/docker \(a volume\)\n.*\/srv\/shop/s);
      await steps.settled();
      await isServed(1);
      assert.match(await world.inspected('docker'), /^.* is not yet proven, .*$/);
      assert.match(await holdfast(command), /nothing was changed/);
      t.diagnostic(await holdfast('drill --live --yes docker'));
      await steps.settled();
      await world.untilProtected('docker');
      await isServed(1);
    });

    test('a power pull 5 s after an update leaves the new image and every row', async (t) => {
      await run(`(${webImage(2)}); ${composeUp}; echo welcome >site/greeting`);
      await sleep(5000);
      await world.primary.power();
      const beganMs = performance.now();
      await isServed(2);
      const tookS = ((performance.now() - beganMs) / 1000).toFixed(1);
      t.diagnostic(`served after ${tookS} s, with all ${steps.client.confirmed.length} rows`);
      assert.equal(await sh(world.witness, pageAt(`${vip}:8000/cgi-bin/run?greeting`)), 'welcome');
    });

    test('the former primary returns, and starts no container', async () => {
      const former = world.primary;
      await former.boot();
      await sh(former, asServers);
      await world.rejoin(former);
      await steps.settled();
      assert.equal(world.standby, former);
      assert.match(await sh(former, 'docker ps 2>&1', false), /Cannot connect/);
      await assert.rejects(sh(former, 'systemctl start docker'));
      assert.match(
        await sh(former, 'systemctl stop docker.socket docker; journalctl -u docker'),
        /only on the primary/,
      );
      assert.equal(await sh(former, `pgrep -l 'dockerd|postgres|httpd'`, false), '');
      await world.untilProtected('docker');
    });

    test('a network that was made anew works on the server that had the former one', async () => {
      await swap();
      await run(`cd /srv/shop; docker-compose down; ${composeUp}`);
      await run('docker run -d --name idle --init web sleep 999; docker stop idle');
      await run(
        'mkdir /run/own; docker run -d --name bound --mount type=bind,src=/run/own,dst=/own --init web sleep 999',
      );
      await swap();
      await isServed(2);
      assert.equal(await run('docker ps -qf name=idle'), '', 'a stopped container stays stopped');
      await untilRisk(/container bound does not start/);
      await run('docker rm bound');
    });

    test('a failing container is reported, and the others keep running', async () => {
      const former = await startsOf();
      await run(`docker run -d --name broken --restart always web sh -c 'exit 3'
        docker kill $(docker ps -qf name=web); ${composeUp}`);
      await untilRisk(/container broken keeps restarting/);
      await run('docker rm -f broken; pkill -KILL httpd');
      await untilRisk(/container shop.web.1 has ended with the status 137/);
      // Three health checks in a row would have restarted the module by now.
      await sleep(20_000);
      assert.ok(former.includes(await startsOf()), 'the database was restarted');
      await run(composeUp);
      await world.untilProtected('docker');
    });

    test('a new bind mount is a risk, which one command ends', async () => {
      await run(`mkdir /srv/uploads /srv/manual; echo kept >/srv/uploads/file
        docker run -d --name files --init -p 8002:80 -v /srv/uploads:/site -v /srv/manual:/manual:ro web httpd -f -h /www`);
      await untilRisk(/keeps data in \/srv\/uploads, which is not replicated/);
      await untilRisk(/uses \/srv\/manual, which is not replicated/);
      assert.doesNotMatch(
        await holdfast('protect docker --dir /srv/uploads --dir /srv/manual'),
        /error\[/,
      );
      await steps.settled();
      await swap();
      await world.untilServed(`${vip}:8002/cgi-bin/run?file`, 'kept');
      await world.untilProtected('docker');
    });

    test("a user's link in the place of a mount does not get root's folder replicated", async () => {
      const asUser = 'runuser -u nobody -- sh -ec';
      await run(`install -d -o nobody /srv/own; mkdir -m 700 /srv/secret; ${asUser} 'mkdir /srv/own/a /srv/own/b'
      docker run -d --name linked --init -v /srv/own/a:/a -v /srv/own/b:/b:ro web sleep 999
      ${asUser} 'cd /srv/own; for one in a b; do mv $one $one.old; ln -s /srv/secret $one; done'`);
      const risks = await world.inspected('docker');
      await run('docker rm -f linked');
      assert.match(risks, /\/srv\/own\/a does not count as data/);
      assert.match(risks, /\/srv\/own\/b does not count as data/);
      assert.doesNotMatch(risks, /secret/);
    });

    test('a single mounted file is kept equal', async () => {
      await run(`echo mounted >/etc/motto
        docker run -d --name motto --init -p 8003:80 -v /etc/motto:/site/motto:ro web httpd -f -h /www`);
      await untilRisk(/\/etc\/motto/);
      assert.doesNotMatch(await holdfast('sync docker'), /error\[/);
      await swap();
      await world.untilServed(`${vip}:8003/cgi-bin/run?motto`, 'mounted');
    });

    test('settings with which Docker would not start again are a risk', async () => {
      await run(
        `cp /etc/docker/daemon.json /run; echo '{"debug": true,}' >/etc/docker/daemon.json`,
      );
      await untilRisk(/not valid JSON|rejects its configuration/);
      await run('cp /run/daemon.json /etc/docker');
      await world.untilProtected('docker');
    });

    test('a dockerd that is killed or frozen is replaced', async () => {
      await steps.kill();
      await isServed(2);
      await steps.freeze();
      await isServed(2);
    });

    test('a primary that is cut off is replaced, and ends its containers when it rejoins', async () => {
      const former = world.primary;
      await sh(
        former,
        `nft 'table inet cut { chain in { type filter hook prerouting priority -400; iifname "eth*" drop; }
          chain out { type filter hook postrouting priority 400; oifname "eth*" drop; }; }'`,
      );
      await isServed(2);
      await sh(former, 'nft delete table inet cut');
      await world.until(async () =>
        assert.equal(await sh(former, `pgrep -l 'dockerd|postgres|httpd'`, false), ''),
      );
      await steps.settled();
      assert.equal(world.standby, former);
      await isServed(2);
      await swap();
      await isServed(2);
    });

    test("a project's new unit is a risk until it moves too, and its failure stops no other", async () => {
      const compose = [
        '[Unit]',
        'Requires=docker.service',
        'After=docker.service',
        '[Service]',
        'Type=oneshot',
        'RemainAfterExit=yes',
        'WorkingDirectory=/srv/shop/blog',
        'ExecStartPre=test ! -e /run/broken',
        'ExecStart=docker-compose up -d',
        'ExecStop=docker-compose down',
      ];
      await run(`mkdir /srv/shop/blog; cd /srv/shop/blog
      echo '{"services": {"page": {"image": "web", "command": "httpd -f -h /www", "init": true, "ports": ["8004:80"], "volumes": ["/data"]}}}' >docker-compose.yml
      ${unitFile('blog.service', ...compose)}systemctl enable --now blog`);
      await untilRisk(/blog\.service stops with Docker/);
      await untilRisk(/loses its anonymous volume whenever blog\.service stops/);
      await run(
        `sed -i 's/compose down/compose stop/' /etc/systemd/system/blog.service; systemctl daemon-reload`,
      );
      assert.doesNotMatch(await holdfast('protect docker blog.service'), /error\[/);
      await swap();
      await world.untilServed(`${vip}:8004`, 'version 2');
      await sh(world.standby, 'touch /run/broken');
      await swap();
      await isServed(2);
      await untilRisk(/unit blog\.service has failed/);
      await run('rm /run/broken; systemctl start blog');
      await world.untilProtected('docker');
    });

    test('a backup brings back a project that was removed with its images', async () => {
      await steps.client.stop();
      assert.doesNotMatch(await holdfast('backup set docker /mnt/backups/docker'), /error\[/);
      assert.doesNotMatch(await said(world.standby, 'backup now docker'), /error\[/);
      await run('cd /srv/shop; docker-compose down -v; docker rmi database');
      assert.doesNotMatch(await holdfast('backup restore docker --at latest --yes'), /error\[/);
      steps.client.start();
      await steps.settled();
      await isServed(2);
    });

    test('a sparse file that is larger than the volume does not make a restore fail halfway', async () => {
      await steps.client.stop();
      await run('cd /var/lib/docker; truncate -s 1500M sparse; sync -f .');
      assert.doesNotMatch(await said(world.standby, 'backup now docker'), /error\[/);
      const restored = await holdfast('backup restore docker --at latest --yes --no-save');
      // Only the restic of Debian 13 restores holes as such.
      if (suite === 'bookworm')
        assert.match(restored, /nothing of docker was restored: the backup needs/);
      else assert.doesNotMatch(restored, /error\[/);
      steps.client.start();
      await steps.settled();
      await isServed(2);
      await run('rm /var/lib/docker/sparse');
    });

    test('unprotect gives the containers back to systemd', async () => {
      assert.match(await holdfast('unprotect docker'), /docker is removed/);
      steps.client.address = world.primary.address();
      await isServed(2, world.primary.address());
      assert.equal(await stateOf(world.primary, 'docker'), 'enabled active');
      assert.equal(await sh(world.primary, 'findmnt -no SOURCE /var/lib/docker', false), '');
    });
  });
}
