import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { longestPromiseMs } from './measure.ts';
import type { Service } from './services.ts';
import type { Watched } from './world.ts';

/** Runs something, gives all monitors the time to fail, and checks that Holdfast restarted nothing. */
export async function assertUnharmed(
  world: Watched,
  services: readonly Service[],
  act: () => Promise<unknown>,
): Promise<void> {
  const counts = () =>
    Promise.all(services.map(async ({ name }) => (await world.client.module(name)).loopCount));
  const earlier = await counts();
  await act();
  await sleep(longestPromiseMs(await world.config('nginx'), ['http', 'script', 'unit'], 1));
  const events = await world.sh('holdfast events | tail -30');
  assert.deepEqual(await counts(), earlier, events);
  for (const service of services) assert.ok(await world.isWell(service), service.name);
}
