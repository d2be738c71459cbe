/** Tests that a trace leaves the device and its filter as they are. */
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { test } from 'node:test';
import { startCapture } from '../../../src/native/capture.ts';
import {
  bucketCount,
  bucketFlag,
  loadFilterAddon,
  openFilter,
} from '../../../src/native/filter.ts';
import { openReplay } from '../../../src/trace/replay.ts';
import { ether, flag, ip4, tcp } from '../../support/native/filter-packets.ts';
import { lacksForLab } from '../../support/privileges.ts';

const skip = lacksForLab();

function makeDevice(): void {
  loadFilterAddon().sandbox();
  execSync('ip link add name a up type veth peer name b && ip addr add 192.0.2.1/24 dev a');
}

test('a capture does not make the device promiscuous', { skip }, () => {
  makeDevice();
  const stop = startCapture('a', 'arp', () => null);
  const shown = execSync('ip -d link show a', { encoding: 'utf8' });
  try {
    stop();
  } finally {
    assert.match(shown, /promiscuity 0/);
  }
});

test('a replay follows the live tables and leases, and counts nothing there', { skip }, () => {
  makeDevice();
  const [addr, farmMac, pinDir] = ['192.0.2.100', '5a:fe:00:00:00:01', '/sys/fs/bpf/holdfast'];
  const filter = openFilter({ device: 'a', pinDir, hook: 'tc' });
  const all = (value: number) => new Uint8Array(bucketCount).fill(value);
  const commit = (flags: number): void =>
    filter.commit({
      vips: [{ addr, farmMac, mode: 'vmac_invisible', leaseSlot: 0, arpTable: 0 }],
      rules: [{ vips: [0], proto: 'tcp', portLow: 80, portHigh: 80, hash: 'on_addr', table: 0 }],
      tables: [{ flags: all(flags), owner: all(0), holder: all(255), view: 1 }],
      ...{ hashKey: new Uint8Array(16), me: 0, macs: [] },
    });
  const syn = ip4(
    { src: '192.0.2.7', dst: addr },
    6,
    tcp({ sport: 1, dport: 80, flags: flag.syn }),
  );
  const frame = Buffer.from(ether({ to: farmMac, from: '02:00:00:00:00:07' }, 0x800, syn));
  const counters = filter.counters().reasons;
  const decide = openReplay('a', pinDir);
  assert.equal(decide(frame).reason, 'unfiltered');
  commit(bucketFlag.own);
  assert.equal(decide(frame).reason, 'dropped_lease');
  filter.renewLease(0, 600_000);
  assert.equal(decide(frame).reason, 'accepted_own');
  commit(0);
  assert.equal(decide(frame).reason, 'dropped_foreign');
  assert.deepEqual(filter.counters().reasons, counters);
});
