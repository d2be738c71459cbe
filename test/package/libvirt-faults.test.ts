/** A guest must never run twice, and never on memory that does not belong to its disks. */
import assert from 'node:assert/strict';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { sh } from '../support/lab/spoiled/world.ts';
import { lacksForSystemd, type SystemdHost } from '../support/lab/systemd-host.ts';
import { bootMs, Guest, GuestWorld, images } from './libvirt-world.ts';

/** Keeps libvirt at a step of its work while the server has the file /run/hold-STEP. */
const holding = `#!/bin/sh
while [ -e /run/hold-$2 ]; do touch /run/held; sleep 0.1; done\n`;

describe('a guest under faults', { skip: lacksForSystemd(), timeout: 2_400_000 }, () => {
  const world = new GuestWorld();
  const guest = new Guest(world, 'db', { isQuick: true });
  const store = `${guest.folder}/.libvirt`;

  before(async () => {
    await world.up();
    for (const host of [world.primary, world.standby])
      host.writeFile('/etc/libvirt/hooks/qemu.d/hold', holding, 0o755);
    await guest.install();
    await world.order(`protect --vm db --timing vm --health http://${guest.address}/hostname`);
    await world.settled('db');
    guest.startWriter();
    await guest.isServed();
  });
  after(async () => {
    await guest.stopWriter();
    await world.down();
  });

  const isAlone = async (): Promise<void> => {
    await world.settled('db');
    guest.reconnect();
    await guest.isServed();
    assert.deepEqual(await world.hostsOf(guest), [world.primary.name]);
  };

  /** Returns the times at which frames of the guest leave a server, as they are captured. */
  async function framesFrom({ name }: SystemdHost) {
    const filter = `ether src ${guest.mac}`;
    const argv = [
      'tcpdump',
      '-Z',
      'root',
      '-i',
      'eth0',
      '-Q',
      'out',
      '-lnqtt',
      '--immediate-mode',
      filter,
    ];
    const capture = await world.lab.host(name).spawn(argv, { stdio: 'pipe' });
    const times: number[] = [];
    assert.ok(capture.child.stdout);
    createInterface(capture.child.stdout).on('line', (line) => {
      if (/^\d+\.\d+ /.test(line)) times.push(Number.parseFloat(line));
    });
    return { times, end: () => capture.kill('SIGKILL') };
  }

  /** The former guest keeps sending, without needing its disk, and its cable stays in. */
  async function neverTwice(fault: () => Promise<() => Promise<unknown>>): Promise<string> {
    await guest.run(
      `setsid busybox ping -q -i 0.02 ${world.witness.address()} >/dev/null 2>&1 </dev/null &`,
    );
    const [former, next] = [await framesFrom(world.primary), await framesFrom(world.standby)];
    try {
      await world.until(async () => assert.ok(former.times.length > 50));
      const heal = await fault();
      try {
        await world.until(async () => assert.ok(next.times.length > 0), bootMs);
        await sleep(3000);
        assert.ok(
          (former.times.at(-1) ?? 0) < (next.times[0] ?? 0),
          'frames of two guests at once',
        );
        guest.reconnect();
        await guest.isServed();
      } finally {
        await heal();
      }
      await isAlone();
      const gapS = (next.times[0] ?? 0) - (former.times.at(-1) ?? 0);
      assert.ok(gapS > 0, 'the former guest was heard again');
      return `${former.times.length} and ${next.times.length} frames, ${gapS.toFixed(2)} s apart`;
    } finally {
      former.end();
      next.end();
    }
  }

  /** Stops processes of the primary, and returns what lets them continue. */
  const frozen = (pattern: string) => async () => {
    const { primary } = world;
    // Unlike kill, pkill does not fail if a short-lived check of the guest ends just before its signal.
    await sh(primary, `pkill -STOP -f '${pattern}'`);
    return async () => {
      assert.ok(
        (await world.hostsOf(guest)).includes(primary.name),
        'the former guest must have run on',
      );
      await sh(primary, `pkill -CONT -f '${pattern}'`, false);
    };
  };

  test('a host whose Holdfast is frozen lets no frame out', async (t) => {
    t.diagnostic(
      await neverTwice(frozen('[h]oldfastd|[p]rograms/(agent|guest)|[h]oldfast-replica')),
    );
  });

  test('nor does one on which only the agent is frozen', async (t) => {
    t.diagnostic(await neverTwice(frozen('^[^ ]*node .*[p]rograms/agent')));
  });

  test('nor does a primary that is cut off from its peer and the arbiter', async (t) => {
    const cut = async () => {
      await world.lab.cutAll(world.primary.name, 'both', 1);
      return () => world.lab.heal();
    };
    t.diagnostic(await neverTwice(cut));
  });

  test('neither autostart, libvirt-guests nor virsh starts it on a former primary', async () => {
    const former = world.primary;
    // After the boot, libvirt is then alone with the guest's definition.
    await sh(
      former,
      `virsh autostart db; systemctl disable holdfast; echo ON_BOOT=start >>/etc/default/libvirt-guests
      echo "default $(virsh domuuid db)" >/var/lib/libvirt/libvirt-guests`,
    );
    await former.power();
    guest.reconnect();
    await guest.isServed();
    // libvirt-guests fails, and the lab takes that for a failed boot.
    await former.boot().catch((error: Error) => assert.match(error.message, /libvirt-guests/));
    const said = await sh(former, 'virsh start db 2>&1', false);
    assert.deepEqual(await world.hostsOf(guest), [world.standby.name], 'a second guest runs');
    assert.match(said, /only on its primary/);
    await sh(former, 'rm -f /var/lib/libvirt/libvirt-guests; systemctl enable holdfast');
    await world.rejoin(former);
    await isAlone();
    assert.equal(await sh(former, 'virsh list --all --name'), '');
  });

  test('nor does virsh while the unit is stopped, when nobody would guard its cards', async () => {
    await world.order('checker off db');
    await sh(world.primary, `systemctl stop holdfast-vm-db; virsh define ${store}/definition.xml`);
    assert.match(
      await sh(world.primary, 'virsh start db 2>&1', false),
      /while holdfast-vm-db is active/,
    );
    await sh(world.primary, 'systemctl start holdfast-vm-db');
    await world.order('checker on db');
    await isAlone();
  });

  test("the guest keeps its memory if its unit's process is killed, or libvirt is stopped", async () => {
    const boot = await guest.bootId();
    await sh(world.primary, 'systemctl kill --kill-whom=main --signal=KILL holdfast-vm-db');
    await sleep(5000);
    await isAlone();
    await world.untilProtected('db');
    await sh(world.primary, 'systemctl stop libvirtd.service "libvirtd*.socket"');
    await world.swap('db');
    await isAlone();
    assert.equal(await guest.bootId(), boot);
  });

  test('the guest moves when the cable of its bridge is pulled', async () => {
    const [{ standby }, boot] = [world, await guest.bootId()];
    await world.lab.unplug(world.primary.name, 0);
    await world.until(async () => assert.deepEqual(await world.hostsOf(guest), [standby.name]));
    await guest.isServed();
    await world.lab.heal();
    await isAlone();
    assert.equal(await guest.bootId(), boot);
  });

  test("a swap does not give the guest the standby's disk of the same name", async () => {
    const { primary } = world;
    await world.onBoth(`qemu-img create -q -f raw ${images}/more.raw 10M`);
    await sh(primary, `virsh attach-disk db ${images}/more.raw vdb --config`);
    await world.until(async () =>
      assert.match(await world.inspected('db'), /needs \S*more\.raw/, 'the namesake is accepted'),
    );
    assert.match(await world.holdfast('swap db'), /^error.*more\.raw/ms);
    assert.deepEqual(await world.hostsOf(guest), [primary.name]);
    await sh(primary, 'virsh detach-disk db vdb --config');
    await world.untilProtected('db');
  });

  test('saved memory is not restored onto a disk that has changed', async () => {
    const boot = await guest.bootId();
    const { primary, standby } = world;
    await world.order('stop db', standby);
    await world.order('stop db');
    await sh(primary, `test -e ${store}/memory.seal; qemu-img resize ${guest.folder}/db.qcow2 +1M`);
    await world.order('start db', primary);
    await world.order('start db', standby);
    await isAlone();
    assert.notEqual(await guest.bootId(), boot, 'the memory was restored');
    assert.match(
      await sh(primary, 'cat /var/log/holdfast/modules/db/*start_prim*'),
      /a disk has changed/,
    );
  });

  test('saved memory is used only once, even if the guest has written nothing since', async () => {
    await guest.stopWriter();
    await world.order('stop db', world.standby);
    await world.order('stop db');
    const boot = await sh(world.primary, `touch /run/hold-started; cat ${store}/memory.seal`);
    assert.match(boot, /db\.qcow2/);
    void world.holdfast('start db').catch(() => null);
    await world.until(() => sh(world.primary, 'test -e /run/held'));
    await world.primary.power();
    await world.bringBack(world.primary);
    await world.holdfast('start db', world.standby);
    guest.startWriter();
    await isAlone();
    const starts = await sh(
      world.primary,
      'grep -h "^db " /var/log/holdfast/modules/db/*start_prim*',
    );
    assert.equal(starts.split('\n').at(-1), 'db boots.', 'the memory was offered again');
  });

  /** Each step is a hook of libvirt at which the server is held, or a condition to wait for. */
  const steps = [
    {
      step: 'the memory is being saved',
      on: 'leaving',
      when: `[ -s ${store}/memory ]`,
      pulls: ['leaving', 'arriving'],
    },
    {
      step: 'the memory is saved, but not sealed',
      on: 'leaving',
      hook: 'release',
      pulls: ['leaving'],
    },
    {
      step: 'the memory is sealed',
      on: 'leaving',
      when: `[ -e ${store}/memory.seal ]`,
      pulls: ['leaving', 'arriving'],
    },
    {
      step: 'the memory is claimed',
      on: 'arriving',
      hook: 'restore',
      pulls: ['arriving', 'leaving'],
    },
    {
      step: 'the guest is restored, and paused',
      on: 'arriving',
      hook: 'started',
      pulls: ['arriving'],
    },
    {
      step: 'the guest has just continued',
      on: 'arriving',
      when: '[ -e /run/holdfast-vm/db/leased ]',
      pulls: ['arriving'],
    },
  ] as const;

  for (const one of steps) {
    for (const pulled of one.pulls) {
      test(`the ${pulled} host loses its power when ${one.step}`, async (t) => {
        const hosts = { leaving: world.primary, arriving: world.standby };
        const [observed, boot] = [hosts[one.on], await guest.bootId()];
        await sh(
          observed,
          `rm -f /run/held${'hook' in one ? `; touch /run/hold-${one.hook}` : ''}`,
        );
        await world.untilProtected('db');
        const condition = 'hook' in one ? '[ -e /run/held ]' : one.when;
        const reached = sh(observed, `until ${condition}; do sleep 0.005; done`);
        const swap = world.holdfast('swap db').catch(() => null);
        await reached;
        await hosts[pulled].power();
        if (observed.isOn) await sh(observed, 'rm -f /run/hold-*');
        await sleep(8000);
        await world.bringBack(hosts[pulled]);
        await swap;
        await isAlone();
        const how = (await guest.bootId()) === boot ? 'kept its memory' : 'booted';
        t.diagnostic(`it ${how} on ${world.primary.name}, with all ${guest.confirmed.length} rows`);
      });
    }
  }
});
