/** Tests that a capture leaves its device as it is, which `cap` alone would not. */
import assert from 'node:assert/strict';
import { execSync } from 'node:child_process';
import { test } from 'node:test';
import { startCapture } from '../../../src/native/capture.ts';
import { loadFilterAddon } from '../../../src/native/filter.ts';
import { lacksForLab } from '../../support/privileges.ts';

test('a capture does not make the device promiscuous', { skip: lacksForLab() }, () => {
  loadFilterAddon().sandbox();
  execSync('ip link add name a up type veth peer name b && ip addr add 192.0.2.1/24 dev a');
  const stop = startCapture('a', 'arp', () => null);
  const shown = execSync('ip -d link show a', { encoding: 'utf8' });
  try {
    stop();
  } finally {
    assert.match(shown, /promiscuity 0/);
  }
});
