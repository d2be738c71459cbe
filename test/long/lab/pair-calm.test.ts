/**
 * Tests conditions that must neither move a client nor make a primary give up its secondary: both
 * servers are overloaded, or a network loses every tenth frame. Each lasts HOLDFAST_SOAK_MINUTES
 * (`npm run soak -- MINUTES --calm`), or 20 s by default.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { mirrorProfiles } from '../../../src/core/mirror/timing.ts';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import { AllKinds } from '../../support/lab/all-kinds.ts';
import { Pair } from '../../support/lab/pair-support.ts';
import { everybody, onAll, skip } from '../../support/lab/support.ts';

const lastsMs = 60_000 * Number(process.env['HOLDFAST_SOAK_MINUTES'] ?? 1 / 3);
const options = { skip, timeout: 2 * lastsMs + 300_000 };
const lossPercent = 10;
/** Starts on each server: 8 busy processes, 4 that sync, and 2 that fill memory. */
const stress = ['stress-ng', '--quiet', '--cpu', '8', '--io', '4', '--vm', '2'];

/** Returns everything that a takeover, or the loss of the secondary, would change permanently. */
async function agreed(pair: Pair): Promise<unknown> {
  const [one, two] = await Promise.all([pair.status(pair.a), pair.status(pair.b)]);
  return {
    states: [one.state, two.state],
    records: [one.pair?.record, two.pair?.record],
    loops: [one.loopCount, two.loopCount],
  };
}

/**
 * The mirror's state is only checked afterwards, because every change leads to a new epoch, which
 * stays in the record. Returns a summary of what the clients of each module saw.
 */
async function unmoved(
  pair: Pair,
  loads: ReadonlyMap<string, LoadGenerator>,
  disturb: () => Promise<void>,
): Promise<string> {
  const writer = await pair.writer(pair.a);
  await pair.settled();
  const earlier = await agreed(pair);
  await onAll([...loads.values()], (load) => load.mark('disturbed'));
  await disturb();
  const writes = writer.last();
  const told = await pair.cluster.story();
  const waits = await onAll([...loads], async ([module, load]) => {
    await everybody(load);
    const { longestGapUs, doubles, moves } = await load.stop();
    assert.equal(doubles + moves, 0, `${module}: ${doubles} doubles, ${moves} moves\n${told}`);
    return `${module} ${Math.round(longestGapUs / 1000)} ms`;
  });
  await pair.settled();
  assert.deepEqual(await agreed(pair), earlier, told);
  await pair.goesOn(writer);
  return `${writes} writes in ${lastsMs / 1000} s; longest waits: ${waits.join(', ')}`;
}

for (const profile of Object.keys(mirrorProfiles)) {
  test(`overload moves no farm, floating address or mirror: ${profile}`, options, async (t) => {
    const layout = { thirdParty: 'witness', shares: 'replication' } as const;
    const { pair, loads } = await AllKinds.up(layout, profile);
    t.after(() => pair.down());
    const summary = await unmoved(pair, loads, async () => {
      const argv = [...stress, '--timeout', `${Math.ceil(lastsMs / 1000)}s`];
      const runs = await Promise.all([pair.a.spawn(argv), pair.b.spawn(argv)]);
      assert.deepEqual(await Promise.all(runs.map(({ ended }) => ended)), [0, 0]);
    });
    t.diagnostic(summary);
  });
}

test(`a mirror stays when its network loses ${lossPercent} % of the frames`, options, async (t) => {
  const pair = await Pair.up({
    lans: 2,
    // Restores the default timeouts, because those of the fixture are shorter.
    edit: (xml) => xml.replace(' sendtimeout="3s" locktimeout="2s"', ''),
  });
  t.after(() => pair.down());
  await pair.ready();
  const pace = { count: 5, intervalMs: 50, timeoutMs: 50 };
  const load = await pair.lab.load({ kind: 'udp', server: pair.lab.vip(1), port: 1053, ...pace });
  const summary = await unmoved(pair, new Map([['db', load]]), async () => {
    await pair.lab.loss(pair.a.name, lossPercent, { lan: 0 });
    await delay(lastsMs);
    await pair.lab.heal();
  });
  t.diagnostic(summary);
});
