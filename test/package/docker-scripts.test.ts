/** The scripts of the preset for Docker on one server, which is quick enough for their planted bugs. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { Lab } from '../../src/lab/lab.ts';
import { packageRoot } from '../../src/system/version.ts';
import { sh } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../support/lab/systemd-host.ts';
import { webImage, withDocker } from './docker-world.ts';

const preset = `${packageRoot}/presets/docker`;

describe('the scripts for Docker', { skip: lacksForSystemd(), timeout: 300_000 }, () => {
  let host: SystemdHost;
  const run = (script: string) => sh(host, script);
  before(async () => {
    const lab = await Lab.up({ hosts: 1, clientAddresses: 10 });
    host = await withDocker('bookworm').boot(lab.host('s1'));
    await run(`systemctl start docker; mkdir /etc/systemd/system/docker.service.d
      { sed 's|%HOLDFAST%|${packageRoot}|' ${preset}/unit.conf; printf '%s\\n' Restart=no [Unit] StartLimitBurst=100; } >/etc/systemd/system/docker.service.d/test.conf
      systemctl daemon-reload; ${webImage(1)}`);
  });
  after(() => host.down());

  test('a stop brings back the containers that ran, and no others', async () => {
    await run(`for name in busy idle; do docker run -d --name $name --init web sleep 999; done
      docker run -d --name guest --network container:busy --init web sleep 999
      docker stop idle; systemctl restart docker`);
    assert.equal(await run(`echo $(docker ps --format '{{.Names}}' | sort)`), 'busy guest');
  });

  test('Docker starts on a disk that its containers have filled', async () => {
    await run(`systemctl stop docker.socket docker; truncate -s 400M /srv/disk; mkfs.ext4 -q -m 0 /srv/disk
      mount -o loop /srv/disk /mnt; cp -aT /var/lib/docker /mnt; umount /mnt; mount -o loop /srv/disk /var/lib/docker
      systemctl start docker; docker exec busy sh -c 'cat /dev/zero >/full' || true
      for n in $(seq 100); do mkdir /var/lib/docker/$n || break; done; systemctl restart docker`);
    assert.match(await run(`docker ps --format '{{.Names}}'`), /busy/);
    await run('docker rm -f busy guest');
  });

  test('a killed dockerd leaves no container and no network behind', async () => {
    await run(`docker network create own; docker run -d --name left --network own --init web sleep 777
      systemctl kill --signal=KILL docker; systemctl stop docker.socket docker; pgrep -fx 'sleep 777'
      ${preset}/after_stop; sleep 1`);
    assert.equal(await sh(host, `pgrep -afx 'sleep 777'`, false), '', 'a container is left');
    assert.doesNotMatch(await run('ip link'), /br-/, 'a network is left');
    await run('systemctl start docker');
    assert.match(await run(`docker ps --format '{{.Names}}'`), /left/);
  });
});
