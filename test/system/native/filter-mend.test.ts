/**
 * Tests parts of an active filter that other programs remove: mend() restores them, and clients are
 * answered as before.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { bucketFlag, loadFilterAddon, openFilter } from '../../../src/native/filter.ts';
import { config, device, Pair, pinDir, shell } from '../../support/native/filter-pair.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const { own } = bucketFlag;
const all = [true, true, true, true];
const none = [false, false, false, false];
const whole = { mended: [], failed: '', decides: true };
const ingress = 'its tc program for what comes in';
const egress = 'its tc program for what goes out';
const pins = `what is pinned in ${join(pinDir, device)}`;

describe('a filter of which something is taken away', { skip }, async () => {
  if (skip !== false) return;
  const pair = await Pair.make(loadFilterAddon());
  after(() => pair.close());
  /** Opens a filter that serves all buckets. */
  const serving = (options: Partial<Parameters<typeof openFilter>[0]> = {}) => {
    const filter = openFilter({ device, pinDir, ...options });
    filter.commit(config(own));
    pair.lease(true);
    return filter;
  };

  for (const hook of ['xdp-native', 'tc'] as const) {
    test(`${hook}: qdiscs and filters of tc that are deleted were not ours`, async () => {
      const filter = serving({ hook });
      try {
        shell(`tc qdisc add dev ${device} clsact; tc qdisc del dev ${device} clsact`);
        assert.deepEqual(await pair.answers(), all);
        filter.commit(config(0));
        assert.deepEqual(await pair.answers(), none, 'the filter decides');
        assert.deepEqual(filter.mend(), whole);
      } finally {
        filter.detach();
      }
    });

    test(`${hook}: on a kernel without tcx they are put back`, async () => {
      const filter = serving({ hook, tcx: false });
      try {
        for (const deletion of [
          `tc qdisc del dev ${device} clsact`,
          `tc filter del dev ${device} ingress; tc filter del dev ${device} egress`,
        ]) {
          assert.deepEqual(filter.mend(), whole);
          shell(deletion);
          assert.deepEqual(filter.mend(), { ...whole, mended: [ingress, egress] });
          assert.deepEqual(await pair.answers(), all);
        }
      } finally {
        filter.detach();
      }
    });
  }

  test('a filter of clsact, as agents of former versions attach it, is adopted and moves to tcx', async () => {
    const old = serving({ tcx: false });
    const filter = openFilter({ device, pinDir });
    try {
      assert.equal(filter.info().adopted, true);
      assert.deepEqual(filter.mend(), whole);
      shell(`tc qdisc del dev ${device} clsact`);
      assert.deepEqual(filter.mend().mended, [ingress, egress]);
      shell(`tc qdisc add dev ${device} clsact; tc qdisc del dev ${device} clsact`);
      assert.deepEqual(filter.mend(), whole, 'out of reach now');
      assert.deepEqual(await pair.answers(), all);
    } finally {
      old.detach();
      filter.detach();
    }
  });

  test('an XDP program cannot be switched off by `ip link`; one that was detached comes back', async () => {
    const filter = serving({ hook: 'xdp-native' });
    try {
      assert.throws(() => shell(`ip link set dev ${device} xdp off`), /busy|active BPF/i);
      // If another Holdfast process detaches the filter, everything is removed.
      pair.adopt().detach();
      filter.commit(config(0));
      const { mended, failed, decides } = filter.mend();
      assert.deepEqual([failed, decides], ['', true]);
      assert.ok(mended.includes('its XDP program'), mended.join());
      assert.deepEqual(await pair.answers(), none);
      filter.commit(config(own));
      assert.deepEqual(await pair.answers(), all);
      assert.equal(openFilter({ device, pinDir }).info().adopted, true);
    } finally {
      filter.detach();
    }
  });

  test('the other end of a veth loses its XDP program: another hook answers', async () => {
    const filter = serving();
    const lost = /other end of the veth f0 has no XDP program/;
    try {
      assert.deepEqual([filter.info().hook, filter.info().reasons], ['xdp-native', []]);
      await pair.ask({ op: 'unpass' });
      await pair.forget();
      assert.deepEqual(await pair.answers(), none, 'the kernel drops what XDP sends back');
      assert.deepEqual(filter.mend(), { ...whole, mended: ['the way back for its answers'] });
      assert.deepEqual(await pair.answers(), all);
      assert.equal(filter.info().hook, 'tc');
      assert.match(filter.info().reasons.join(), lost);
      assert.deepEqual(filter.mend(), whole);
      const next = openFilter({ device, pinDir });
      assert.deepEqual([next.info().adopted, next.info().hook], [true, 'tc']);
      assert.match(next.info().reasons.join(), lost);
      filter.detach();
      const fresh = serving();
      assert.equal(fresh.info().hook, 'tc');
      await pair.forget();
      assert.deepEqual(await pair.answers(), all);
      fresh.detach();
    } finally {
      await pair.ask({ op: 'pass', device: 'c0' });
      filter.detach();
    }
  });

  test('pins that are removed are pinned again, so that the next agent finds the filter', async () => {
    const filter = serving();
    try {
      shell(`rm -r ${pinDir}`);
      assert.deepEqual(filter.mend(), { ...whole, mended: [pins] });
      pair.lease(false);
      assert.deepEqual(await pair.answers(), none, 'the lease map is the same');
      pair.lease(true);
      const next = openFilter({ device, pinDir });
      assert.equal(next.info().adopted, true);
      assert.deepEqual(await pair.answers(), all);
      // `ip` does the same if it finds no BPF file system in its own mount namespace.
      shell('mount -t bpf bpf /sys/fs/bpf');
      assert.deepEqual(next.mend(), { ...whole, mended: [pins] });
      shell('umount /sys/fs/bpf');
      assert.deepEqual(next.mend(), whole);
    } finally {
      filter.detach();
    }
  });

  test('a device that was made anew, or has another MAC address, goes on as configured', () => {
    shell('ip link add v0 type veth peer name v1');
    const filter = openFilter({ device: 'v0', pinDir });
    filter.commit(config(own));
    shell('ip link set v0 address 02:00:00:00:00:77');
    assert.deepEqual(filter.mend().mended, ['the MAC address that it has now']);
    shell('ip link del v0');
    const { failed, decides } = filter.mend();
    assert.match(failed, /no network device v0/);
    assert.equal(decides, false);
    shell('ip link add v0 type veth peer name v1');
    assert.deepEqual(filter.mend(), {
      ...whole,
      mended: ['the filter itself, since the device was made anew'],
    });
    assert.equal(openFilter({ device: 'v0', pinDir }).info().adopted, true);
    assert.deepEqual(filter.mend(), whole);
    filter.detach();
    shell('ip link del v0');
    assert.equal(existsSync(join(pinDir, 'v0')), false);
  });

  test("without tcx, another program's qdisc `ingress` keeps the guard out, which is said", async () => {
    shell(`tc qdisc del dev ${device} clsact 2>/dev/null; tc qdisc add dev ${device} ingress`);
    const filter = serving({ tcx: false });
    try {
      const { failed, decides } = filter.mend();
      assert.match(failed, /qdisc `ingress` on f0 has the place of clsact/);
      assert.equal(decides, true);
      assert.deepEqual(await pair.answers(), all, 'the filter itself is there');
      shell(`tc qdisc del dev ${device} ingress`);
      assert.deepEqual(filter.mend().mended, [ingress, egress]);
      assert.deepEqual(filter.mend(), whole);
    } finally {
      filter.detach();
    }
  });
});
