/** The course of a year: which events the seed chooses, and how each is played and judged. */
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { randomOf } from '../support/replica/prefix.ts';
import { type Clients, patiently } from './year-clients.ts';
import { deployFarm, events, openBackup, type Step } from './year-events.ts';
import { Remedies } from './year-remedies.ts';
import { mirrors, moduleOn, type, type YearWorld } from './year-world.ts';

export interface Pull {
  /** The place of the server that loses its power. */
  readonly victim: 0 | 1;
  /** The moment, in thousandths of the time that the event usually takes. */
  readonly moment: number;
  readonly offSeconds: number;
}

export interface Entry {
  readonly kind: string;
  readonly server: 0 | 1;
  readonly pull: Pull | null;
}

/** Yields rounds in which each kind of event occurs once. Of two rounds, one pulls the power during it. */
export function* rounds(seed: number): Generator<Entry[], never> {
  const random = randomOf(seed);
  const side = (): 0 | 1 => (random(2) === 0 ? 0 : 1);
  const shuffled = (): string[] =>
    Object.keys(events)
      .map((kind) => ({ kind, rank: random(2 ** 31) }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ kind }) => kind);
  for (;;) {
    const early = shuffled().filter((_, at) => at % 2 === 0);
    for (const isFirst of [true, false]) {
      yield shuffled().map((kind) => {
        const pull = { victim: side(), moment: random(1000), offSeconds: 2 + random(12) };
        return { kind, server: side(), pull: early.includes(kind) === isFirst ? pull : null };
      });
    }
  }
}

export const titleOf = ({ kind, server, pull }: Entry): string =>
  `${kind} from s${server + 1}${pull === null ? '' : `, while s${pull.victim + 1} loses its power`}`;

/** Returns the step in which a moment lies, and the time from its beginning. */
function locate(steps: readonly Step[], moment: number): { during: Step | null; afterMs: number } {
  let afterMs = moment * steps.reduce((sum, { seconds }) => sum + seconds, 0);
  for (const step of steps) {
    if (afterMs < step.seconds * 1000) return { during: step, afterMs };
    afterMs -= step.seconds * 1000;
  }
  return { during: null, afterMs };
}

/** Waits until all is well again, and asserts that the clients have lost nothing. */
export async function judge(clients: Clients, remedies: Remedies): Promise<void> {
  await remedies.untilProtected();
  await clients.areServed();
  await clients.seeReleases();
}

/** Plays one event, and judges the cluster afterwards. `note` is told what happens. */
export async function play(
  world: YearWorld,
  clients: Clients,
  { kind, server, pull }: Entry,
  note: (text: string) => void,
): Promise<void> {
  const scene = { world, clients, server: world.servers[server], hasPull: pull !== null };
  const steps = events[kind]?.(scene) ?? [];
  const remedies = new Remedies(world);
  const { during, afterMs } = locate(steps, pull?.moment ?? 0);
  /** After a power cut, the administrator repeats a step until it succeeds. Otherwise, it must succeed at once. */
  const insist = (step: Step) =>
    patiently(() =>
      step.run().catch(async (error: unknown) => {
        note(`"${step.name}" has failed: ${String(error).slice(-400)}`);
        await remedies.treat();
        throw error;
      }),
    );
  let wasPulled = false;
  try {
    for (const step of steps) {
      if (pull === null || step !== during) {
        await (wasPulled && step.seconds > 0 ? insist(step) : step.run());
        continue;
      }
      const hasSucceeded = step.run().then(
        () => true,
        (error: unknown) => (wasPulled ? false : Promise.reject(error)),
      );
      await Promise.race([hasSucceeded, delay(afterMs)]);
      const victim = world.servers[pull.victim];
      note(
        `${victim.name} is off for ${pull.offSeconds} s, at most ${afterMs} ms into "${step.name}"`,
      );
      wasPulled = true;
      await victim.power();
      await delay(pull.offSeconds * 1000);
      await victim.boot();
      if (!(await hasSucceeded)) await insist(step);
    }
    await judge(clients, remedies);
  } finally {
    for (const command of remedies.typed) note(`typed as printed: ${command}`);
  }
  note(await clients.figures());
}

/** Does the daily work that restarts nothing. No module may need a repair, and the backups must keep their schedule. */
export async function routine(world: YearWorld, clients: Clients): Promise<void> {
  const primary = await world.primary('db');
  const scene = { world, clients, server: world.other(primary), hasPull: false };
  for (const step of [...deployFarm(scene), ...openBackup(scene)]) await step.run();
  await type(primary, "holdfast backup now docker; holdfast drill db; holdfast status -H '*'");
  const remedies = new Remedies(world);
  await judge(clients, remedies);
  assert.deepEqual(remedies.typed, []);
  for (const name of mirrors) {
    const { backup } = await moduleOn(primary, name);
    assert.equal(backup?.failure, null);
    assert.equal(backup?.isOverdue, false, `the backup of ${name} is overdue`);
  }
}
