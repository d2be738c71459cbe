/**
 * A volume on Linux 6.1, in a guest with little memory: it grows while it is in use, and reclaim does not wait for the
 * engine. The secondary runs on this machine, and neither has an agent. HOLDFAST_VOLUME_PULLS sets the number of power
 * pulls during growth.
 */
import assert from 'node:assert/strict';
import { basename, join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Lab } from '../../src/lab/lab.ts';
import { ReplicaProcess } from '../../src/lab/replica.ts';
import { ReplicaClient, replicaProgram } from '../../src/native/replica.ts';
import { eventually } from '../support/lab/support.ts';
import { fc } from '../support/random.ts';
import { Ground, type Options } from '../support/replica/pair.ts';
import { Guest, limitMs, until } from './guest.ts';

const pulls = Number(process.env['HOLDFAST_VOLUME_PULLS'] ?? 3);
const memoryMib = 384;
const control = '/run/engine.sock';
const [dir, store] = ['/srv/files', '/srv/store'];
const onVolume = (verb: string, mib = 0): string =>
  `/opt/holdfast-replica --volume '${verb} dir=${dir} store=${store} bytes=${mib << 20}'`;

describe('a volume on the kernel of Debian 12', () => {
  let lab: Lab;
  let ground: Ground;
  let guest: Guest;
  let secondary: ReplicaProcess;
  let startPrimary: (epoch: number) => Promise<void>;

  async function ask(verb: string, values: Options = {}) {
    const engine = await ReplicaClient.connect(guest.socket);
    return engine.request(verb, values).finally(() => engine.close());
  }

  before(async () => {
    ground = await Ground.make();
    lab = await Lab.up({ hosts: ['s1', 's2'], lans: 2, xdpPass: false });
    guest = new Guest(lab.host('s1'), 'ext4', control);
    guest.platform = { ...guest.platform, memoryMib };
    await guest.create();
    const keysIn = (folder: string) =>
      Object.fromEntries(['cert', 'key', 'ca'].map((name) => [name, join(folder, `${name}.pem`)]));
    for (const file of [replicaProgram, ...Object.values(keysIn(ground.folder))])
      await guest.copy(file, `/opt/${basename(file)}`);
    await guest.sh(`${onVolume('prepare')}; sync`);
    const host = lab.host('s2');
    await host.exec(['mkdir', '-p', store]);
    const address = `${host.address(1)}:5600`;
    const both = { set: 'ab'.repeat(16), epoch: 1, dir: store, reserved: 1, sendtimeout: limitMs };
    const state = '/var/lib/holdfast/trial';
    secondary = await ReplicaProcess.start(host, 'trial');
    const second = { role: 'second', node: 2, listen: address, ...keysIn(ground.folder) };
    await secondary.client.request('open', { ...both, state, ...second });
    const prim = { role: 'prim', node: 1, peer: address, ...keysIn('/opt') };
    startPrimary = async (epoch) => {
      await guest.sh(`setsid -f /opt/holdfast-replica --control ${control} --name trial --log /dev/console
        until [ -S ${control} ]; do sleep 0.1; done`);
      await ask('open', { ...both, state, ...prim, epoch });
      await until('the copy', async () => (await ask('status'))['peer_copy'] === 'in_sync');
    };
    await startPrimary(1);
    await guest.sh(onVolume('mount', 128));
  });
  after(async () => {
    secondary?.client.close();
    await Promise.all([lab?.down(), ground?.end()]);
  });

  /** Runs a script on the files of the secondary. */
  async function inView(script: string): Promise<string> {
    const view = [replicaProgram, '--view', 'view control=/run/replica-trial.sock'];
    const show = [replicaProgram, '--volume', `show store=${store} dir=${dir}`];
    await secondary.host.exec(['mkdir', '-p', dir]);
    const argv = [...view, ...show, 'sh', '-ec', script];
    return (await secondary.host.exec(argv, { timeoutMs: limitMs })).stdout.trim();
  }

  test('it grows while a program writes, and the secondary has the larger one', async () => {
    const blocks = `stat -f -c %b ${dir}`;
    const former = Number(await guest.sh(blocks));
    await guest.sh(`cd ${dir}; (for i in $(seq 100); do echo $i >f$i; sync f$i; done) &
      ${onVolume('grow', 1024)}; wait $!; sync -f .`);
    const grown = await guest.sh(blocks);
    assert.ok(Number(grown) > 7 * former, `${former} blocks have become ${grown}`);
    assert.equal(await inView(`cat ${dir}/f* | wc -l; ${blocks}`), `100\n${grown}`);
  });

  test('four times the memory goes through it under pressure, with a killed worker', async (t) => {
    const { worker } = await ask('status');
    const write = `for n in 1 2 3 4; do yes $n | head -c ${memoryMib}M >${dir}/big$((n % 2)); done`;
    const sums = await guest.sh(`head -c ${memoryMib / 4}M /dev/zero >/dev/shm/ballast
      (until [ -e ${dir}/big0 ]; do sleep 1; done; sleep 3; kill -9 ${worker}) &
      ${write}; wait $!; sync -f ${dir}; cksum ${dir}/big?`);
    assert.notEqual((await ask('status'))['worker'], worker);
    assert.equal(await inView(`cksum ${dir}/big?`), sums);
    assert.doesNotMatch(await guest.sh('dmesg'), /I\/O error|EXT4-fs error|Out of memory/);
    t.diagnostic(await guest.sh('uname -r'));
  });

  test('a busy volume is given up without a reboot, and its image is sound', async () => {
    const unmount = `/opt/holdfast-replica --volume 'unmount dir=${dir} state=/run index=16'`;
    const said = await guest.sh(`cd ${dir}; echo last >note; ${unmount}
      echo stale 2>/dev/null >note || echo refused`);
    assert.match(said, /^busy\n.*refused$/s);
    assert.equal(await inView(`cat ${dir}/note`), 'last');
    await guest.sh(`e2fsck -fn ${store}/volume.img`);
  });

  /** Replays the journal in a copy of the image, checks it and the confirmed files, and prints its size in MiB. */
  const check = (confirmed: number): string => `cd /var/lib/holdfast
    cp --sparse=always ${store}/volume.img check; e2fsck -p -E journal_only check >log 2>&1 && e2fsck -fn check >log 2>&1 || { cat log; exit 1; }
    mount --mkdir -o loop,ro check checked
    for i in $(seq ${confirmed}); do read got <checked/files/$i; [ "$got" = $i ]; done
    echo $(($(stat -f -c %b checked) / 256)); umount checked; rm check`;

  test(`${pulls} power pulls while it grows leave sound images with every confirmed file`, async (t) => {
    const moments = await fc.sample(fc.noBias(fc.integer({ min: 0, max: 1500 })), {
      numRuns: pulls,
    });
    for (const [at, afterMs] of moments.entries()) {
      await guest.sh(`rm ${store}/volume.img; ${onVolume('mount', 64)}`);
      const steps = Array.from({ length: 13 }, (_, n) => onVolume('grow', 192 + 128 * n));
      const { child } = await guest.spawn(`set -e; cd ${dir}
        (i=1; while echo $i >$i && sync -f .; do echo $i; i=$((i+1)); done) &
        until [ -e 3 ]; do sleep 0.1; done; echo growing; ${steps.join('; ')}; echo grown`);
      let said = '';
      child.stdout?.on('data', (data: Buffer) => (said += data.toString()));
      await eventually('the growth', async () => said.includes('growing') || null, limitMs);
      await delay(afterMs);
      await guest.cutPower();
      child.kill('SIGKILL');
      const confirmed = Number(said.match(/^\d+(?=\n)/gm)?.at(-1));
      await guest.boot();
      const { received, applied } = await secondary.status();
      assert.equal(applied, received);
      const options = { timeoutMs: limitMs };
      const there = await secondary.host.exec(['sh', '-ec', check(confirmed)], options);
      const sizes = `${await guest.sh(check(confirmed))} and ${there.stdout.trim()} MiB`;
      t.diagnostic(
        `${said.includes('grown') ? 'after' : 'during'} the growth: ${sizes}, ${confirmed} files`,
      );
      await startPrimary(at + 2);
    }
  });
});
