/** Runs the example playbook with Debian's ansible-core on three machines that have a real systemd. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { promisify } from 'node:util';
import { Lab } from '../../../src/lab/lab.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { builtFile } from '../../../src/native/load.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { pageAt, startShopAndNginx } from '../../support/lab/shop.ts';
import { sh } from '../../support/lab/spoiled/world.ts';
import { lacksForSystemd, SystemdHost } from '../../support/lab/systemd-host.ts';

const examples = join(packageRoot, 'examples/ansible');
const skip = lacksForSystemd('ansible-core', 'nginx');

/** Takes the place of ssh, whose last argument is the command. */
const login = (host: SystemdHost): string => `#!/bin/sh
for command; do :; done
exec nsenter --all --root --wd --target ${pidOf(host.process)} env -i HOME=/root \\
  PATH=${packageRoot}/bin:${dirname(process.execPath)}:/usr/sbin:/usr/bin sh -c "$command"
`;

describe('the example playbook', { skip, timeout: 600_000 }, () => {
  let lab: Lab;
  const hosts: SystemdHost[] = [];

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'w1'], clientAddresses: 10 });
    for (const bare of lab.hosts) {
      const host = await SystemdHost.boot(bare);
      hosts.push(host);
      writeFileSync(join(lab.dir, `ssh-${host.name}`), login(host), { mode: 0o755 });
      if (host.name !== 'w1') await startShopAndNginx(host);
      else
        await sh(
          host,
          `cp ${builtFile('holdfast-witness')} /usr/bin
          sed 's|/opt/holdfast/build/Release|/usr/bin|' ${packageRoot}/packaging/holdfast-witness.service \\
            >/etc/systemd/system/holdfast-witness.service`,
        );
    }
    const inventory = readFileSync(join(examples, 'inventory.yml'), 'utf8')
      .replace('smbd --vip 10.0.0.100', `shop --vip ${lab.vip(1)} --timing vm`)
      .replace('10.0.0.101', lab.vip(2))
      .replace(
        /(\w+): \{ address: \S+/g,
        (_, name: string) =>
          `${name}: { address: ${lab.host(name).address()}, ansible_ssh_executable: ${lab.dir}/ssh-${name}`,
      );
    writeFileSync(join(lab.dir, 'inventory.yml'), inventory);
  });

  after(async () => {
    for (const host of hosts) await host.stop();
    await lab?.down();
  });

  /** Returns the number of tasks that have changed something, for each machine. */
  async function play(): Promise<readonly number[]> {
    const env = {
      PATH: '/usr/sbin:/usr/bin',
      HOME: lab.dir,
      LC_ALL: 'C.UTF-8',
      ANSIBLE_TRANSPORT: 'ssh',
      ANSIBLE_PIPELINING: 'true',
      ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
    };
    const enter = ['--net', '--target', String(pidOf(lab.host('clients').process))];
    const args = [
      ...enter,
      'ansible-playbook',
      '-i',
      'inventory.yml',
      join(examples, 'cluster.yml'),
    ];
    const { stdout } = await promisify(execFile)('nsenter', args, { env, cwd: lab.dir }).catch(
      (error: { stdout: string; stderr: string }) => assert.fail(error.stdout + error.stderr),
    );
    return Array.from(stdout.matchAll(/ changed=(\d+)/g), ([, count]) => Number(count));
  }

  const pages = () =>
    Promise.all([`${lab.vip(1)}:8080`, lab.vip(2)].map((at) => pageAt(lab.host('clients'), at)));
  const onAll = (script: string) => Promise.all(hosts.map((host) => sh(host, script)));

  test('forms a cluster that serves clients at both addresses', async () => {
    assert.deepEqual(await play(), [3, 1, 2]);
    assert.deepEqual(await pages(), ['s1', 's2']);
  });

  test('changes no file and restarts nothing in its second run, and logs no token', async () => {
    const state = `systemctl show -p InvocationID holdfast holdfast-witness shop nginx
      find /etc/holdfast /etc/systemd/system /var/lib/holdfast-witness/*/witness.* \\
        -name tokens -prune -o -type f -exec sha256sum {} + | sort`;
    const former = await onAll(state);
    assert.deepEqual(await play(), [0, 0, 0]);
    assert.deepEqual(await onAll(state), former);
    assert.deepEqual(await pages(), ['s1', 's2']);
    await onAll('! journalctl | grep -F hf1.');
  });

  test('stops and names the cause if a server has joined with another address', async () => {
    const file = join(lab.dir, 'inventory.yml');
    writeFileSync(file, readFileSync(file, 'utf8').replace(lab.host('s2').address(), lab.vip(9)));
    await assert.rejects(play(), /HF-CLUSTER-001/);
  });

  test('leaves a cluster that serves the data of the first server after its power is cut', async () => {
    await hosts[0]?.power();
    const patient = `curl -fs --noproxy '*' -m 2 --retry 30 --retry-delay 1 --retry-all-errors`;
    assert.equal(await sh(lab.host('clients'), `${patient} http://${lab.vip(1)}:8080/`), 's1');
  });
});
