/** Tests that every row of the filter benchmark can be measured on this kernel. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contestantsOf } from '../../../bench/filter/contestants.ts';
import { command, makeRig, receiver } from '../../../bench/filter/rig.ts';
import { loadFilterAddon } from '../../../src/native/filter.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');

test('each contestant receives packets, and leaves nothing behind for the next', { skip }, () => {
  const addon = loadFilterAddon();
  addon.sandbox();
  const rig = makeRig(addon);
  for (const { name, frame, start } of contestantsOf(addon, rig)) {
    const stop = start();
    assert.ok(Number.isFinite(rig.send(frame, 5000)), name);
    stop();
    assert.doesNotMatch(command(`ip link show ${receiver}`), /xdp/, name);
    assert.doesNotMatch(command(`tc qdisc show dev ${receiver}`), /clsact/, name);
    assert.doesNotMatch(command('nft list tables'), /rival|after/, name);
    assert.doesNotMatch(command('iptables -t mangle -S'), /cluster/, name);
  }
});
