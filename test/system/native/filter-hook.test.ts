/** Tests the choice of the hook, and moves between hooks while clients are served. */
import assert from 'node:assert/strict';
import { appendFileSync, copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { DeviceHook } from '../../../src/agent/network/device-hook.ts';
import {
  bucketFlag,
  filterObjectPath,
  loadFilterAddon,
  openFilter,
  type OpenFilterOptions,
} from '../../../src/native/filter.ts';
import {
  config,
  device,
  near,
  Pair,
  pinDir,
  shell,
  udpPort,
} from '../../support/native/filter-pair.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const { own } = bucketFlag;
const all = [true, true, true, true];
const whole = { mended: [], failed: '', decides: true };

const hasXdp = (name: string): boolean => shell(`ip link show ${name}`).includes('xdp');

function serving(t: TestContext, options: Partial<OpenFilterOptions> = {}) {
  const filter = openFilter({ device, pinDir, ...options });
  t.after(() => filter.detach());
  filter.commit(config(own));
  return filter;
}

/** Opens the filter as the agent of a later version does that finds a running mirror. */
function updated(t: TestContext, name: string) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-filter-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const objectPath = join(folder, 'farm.bpf.o');
  copyFileSync(filterObjectPath(), objectPath);
  appendFileSync(objectPath, 'another version');
  const filter = openFilter({ device: name, pinDir, objectPath, hook: 'tc' });
  t.after(() => filter.detach());
  const hook = new DeviceHook(filter, true);
  hook.ask('db', ['any']);
  hook.release();
  return { filter, hook };
}

describe('the hook of a filter', { skip }, async () => {
  if (skip !== false) return;
  const pair = await Pair.make(loadFilterAddon());
  after(() => pair.close());
  // The driver of a tap device has native XDP, and is as unknown to Holdfast as that of a card.
  const card = 'card0';
  shell(`ip tuntap add ${card} mode tap`);

  for (const when of ['before', 'after']) {
    test(`frames of 8,000 bytes arrive if the MTU is raised ${when} the start`, async (t) => {
      const raise = () =>
        shell(`ip link set ${device} mtu 9000; ip link add upper link ${device} type macvlan`);
      if (when === 'before') raise();
      const filter = serving(t);
      pair.lease(true);
      if (when === 'after') {
        assert.equal(filter.info().hook, 'xdp-native');
        raise();
      }
      assert.deepEqual(filter.mend(), whole);
      await pair.shell('ip link set c0 mtu 9000');
      assert.deepEqual(await pair.answers(8000), all);
      assert.match(filter.info().reasons.join(), /MTU of f0 is too large/);
      for (const name of [device, 'upper']) assert.match(shell(`ip link show ${name}`), /mtu 9000/);
      await pair.shell('ip link set c0 mtu 1500');
      shell(`ip link del upper; ip link set ${device} mtu 1500`);
      assert.deepEqual(filter.mend(), whole);
      assert.deepEqual([filter.info().hook, filter.info().reasons], ['xdp-native', []]);
      assert.deepEqual(await pair.answers(), all);
    });
  }

  for (const tcx of [true, false]) {
    test(`no packet of another server slips through a move, ${tcx ? 'tcx' : 'clsact'}`, async (t) => {
      const filter = serving(t, { tcx });
      pair.lease(true);
      filter.commit(config(0));
      await pair.ask({ op: 'flood', addr: near.vip4, port: udpPort });
      while (filter.counters().reasons['dropped_foreign'] === 0) await delay(5);
      for (let round = 0; round < 4; round++) {
        for (const hook of ['tc', 'xdp-native', 'xdp-generic', 'xdp-native'] as const) {
          filter.choose(hook, false);
          assert.equal(filter.info().hook, hook);
          await delay(5);
        }
      }
      assert.equal(await pair.ask({ op: 'ebb' }), 0);
      assert.deepEqual(filter.mend(), whole);
      assert.equal(pair.adopt().info().adopted, true);
    });
  }

  test('XDP goes on deciding for as long as tc refuses the filter', async (t) => {
    const filter = serving(t, { tcx: false });
    pair.lease(true);
    filter.commit(config(0));
    const place = `dev ${device} ingress prio 1`;
    shell(`tc filter del ${place}; tc filter add ${place} protocol arp u32 match u32 0 0`);
    filter.choose('tc', false);
    await pair.forget();
    const answers = await pair.answers();
    shell(`tc filter del ${place}`);
    assert.deepEqual(answers, [false, false, false, false]);
    assert.deepEqual([hasXdp(device), filter.mend(), hasXdp(device)], [true, whole, false]);
  });

  for (const former of ['xdp-native', 'xdp-generic'] as const) {
    test(`an update moves a mirror from ${former} to tc, and its connections stay`, async (t) => {
      serving(t, { hook: former });
      pair.lease(true);
      const local = Number(await pair.ask({ op: 'connect', addr: near.vip4, port: 80 }));
      const { filter } = updated(t, device);
      assert.equal(hasXdp(device), true, 'the former version decides until the first commit');
      filter.commit(config(own));
      assert.deepEqual([filter.info().hook, hasXdp(device)], ['tc', false]);
      assert.equal(await pair.ask({ op: 'echo', local }), true);
    });
  }

  test('an update does not reset a card, unless jumbo frames would be lost', (t) => {
    serving(t, { device: card, hook: 'xdp-native' });
    const { filter, hook } = updated(t, card);
    filter.commit(config(own));
    assert.deepEqual([filter.mend(), hasXdp(card), hook.unmet()], [whole, true, '']);
    assert.match(filter.info().reasons.join(), /could reset card0/);
    shell(`ip link set ${card} mtu 9000`);
    assert.deepEqual([filter.mend(), hasXdp(card)], [whole, false]);
    shell(`ip link set ${card} mtu 1500`);
  });

  test('modules that share a card get XDP only by name, and only if none names tc', (t) => {
    const filter = serving(t, { device: card });
    const hook = new DeviceHook(filter, false);
    const state = () => [hasXdp(card), hook.unmet()];
    assert.deepEqual(state(), [false, '']);
    hook.ask('db', ['any']);
    hook.ask('web', ['auto']);
    assert.deepEqual(state(), [false, '']);
    hook.ask('dns', ['xdp-native']);
    assert.deepEqual(state(), [true, '']);
    hook.ask('mail', ['tc']);
    assert.match(
      state().join(),
      /^false,dns asks for hook="xdp-native".* at tc: another .* of mail/,
    );
    hook.forget('mail');
    assert.match(hook.unmet(), /has stopped, so stop and start dns$/);
    hook.ask('shop', ['auto']);
    assert.match(state().join(), /^false,dns asks .* could reset card0/);
    hook.forget('dns');
    assert.deepEqual(state(), [false, '']);
  });

  test('a named hook that the driver lacks gives way to tc, with the reason', (t) => {
    shell('ip link add br0 type bridge');
    const filter = serving(t, { device: 'br0' });
    const hook = new DeviceHook(filter, false);
    hook.ask('web', ['xdp-native']);
    assert.match(hook.unmet(), /runs at tc: the driver of br0 has no native XDP$/);
    assert.deepEqual(filter.mend(), whole);
  });

  test('probes leave the multicast list of the card alone', async () => {
    const groups = () => pair.shell("ip maddr show dev c0 | grep '33:33:00:00:00:01'");
    const before = await groups();
    await pair.ask({ op: 'probe', addrs: ['10.77.0.55', 'fd77::55', 'fd77::1'] });
    await delay(100);
    assert.equal(await groups(), before);
    assert.deepEqual(await pair.ask({ op: 'probed' }), [false, false, true]);
  });
});
