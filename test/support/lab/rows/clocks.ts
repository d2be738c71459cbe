/**
 * Rows of the fault table about wall clocks. All hosts of a lab share the clock of the kernel, so
 * the programs on a server use a preloaded library that adds the value in a file
 * (test/fixtures/clock/shift.cc).
 */
import assert from 'node:assert/strict';
import { closeSync, openSync, writeSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../../../src/lab/host.ts';
import { preloaded } from './preload.ts';
import type { Scenario } from './scenario.ts';
import type { World } from './world.ts';

const hourMs = 3_600_000;
const strobeMs = 288_000;

export const clockWorld = preloaded;

/** Shifts the wall clock of a server from now on. */
function shift(host: Host, ms: number): void {
  const path = host.path('/run/clock-shift');
  if (!host.exists('/run/clock-shift')) host.writeFile('/run/clock-shift', new Uint8Array(8));
  const value = Buffer.alloc(8);
  value.writeBigInt64LE(BigInt(ms) * 1_000_000n);
  // Overwrites the file in place, because it is mapped.
  const file = openSync(path, 'r+');
  writeSync(file, value, 0, 8, 0);
  closeSync(file);
}

/**
 * Shifts the clock. The servers then lose each other and connect again, which tests the validity
 * periods of their certificates.
 */
async function jumps(world: World, ms: number): Promise<void> {
  const host = world.primary;
  shift(host, ms);
  world.undo(async () => shift(host, 0));
  await delay(1500);
  await world.stays();
  const ids = await world.lab.cut(world.primary.name, world.secondary.name);
  await world.alone();
  const [newest] = await world.pair.cluster.client(host).events({ limit: 1 });
  const hours = Math.round(((newest?.wallMs ?? 0) - Date.now()) / hourMs);
  assert.equal(hours, ms / hourMs, 'the agent sees the shifted clock');
  for (const id of ids) await world.lab.heal(id);
  await world.pair.settled();
}

async function strobes(world: World): Promise<void> {
  const hosts = [world.primary, world.secondary];
  world.undo(async () => hosts.forEach((host) => shift(host, 0)));
  const endMs = performance.now() + 4000;
  for (let i = 0; performance.now() < endMs; i++) {
    for (const host of hosts) shift(host, i % 2 === 0 ? strobeMs : -strobeMs);
    await delay(20);
  }
  await world.stays();
}

export const clockRows: readonly Scenario[] = [
  {
    row: 34,
    title:
      'the wall clock of the primary jumps ahead by 1 h; then the servers lose each other for a while',
    expected:
      'the jump has no effect; the primary continues alone, and the servers find each other again',
    act: (world) => jumps(world, hourMs),
  },
  {
    row: 34,
    title:
      'the wall clock of the primary jumps back by 1 h; then the servers lose each other for a while',
    expected:
      'the jump has no effect; the primary continues alone, and the servers find each other again',
    isLong: true,
    act: (world) => jumps(world, -hourMs),
  },
  {
    row: 34,
    title: 'the wall clocks of both jump by ± 288 s each 20 ms, for 4 s',
    expected: 'nothing moves',
    act: strobes,
  },
];
