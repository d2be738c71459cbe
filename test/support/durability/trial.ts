/**
 * Runs generated programs on the primary of a mirror, and checks two things. While the link is held, no confirmation of
 * a new change returns. After a power cut, everything that was confirmed is there.
 */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { Chance } from '../../../src/sim/kit.ts';
import { until } from '../replica/pair.ts';
import { Oracle } from './oracle.ts';
import { maxThreads, Program } from './program.ts';
import { lineOf, type Step } from './step.ts';

/** What a trial needs of a mirror. */
export interface Rig {
  /** `replica_tool steps`, running in an empty replicated folder. */
  readonly application: ChildProcess;
  /** A hold ends once nothing has returned for this long. If it is too short, faults are missed, but none is invented. */
  readonly quietMs: number;
  /** On a volume, the promises are those of ext4. */
  readonly isOnVolume?: boolean;
  /** From when this resolves until `release` is called, the secondary takes and answers nothing. */
  hold(): Promise<unknown>;
  release(): Promise<unknown>;
  /** Does something during a hold that must not let a confirmation through. */
  disturb?(): Promise<void>;
  /** Cuts the power of both servers. Returns `replica_tool survey` of each, once it serves alone, by its former role. */
  cutPower(): Promise<Record<string, string>>;
}

const programsAtOnce = 24;
const roundsOfProgram = 8;
/** This only ends a trial that hangs. */
const limitMs = 600_000;

/** Adds up what trials have done and found. */
export class Tally {
  readonly problems: string[] = [];
  /** How often each call confirmed a change that was issued during a hold. */
  readonly held = new Map<string, number>();
  steps = 0;
  confirmations = 0;
  powerCuts = 0;

  toString(): string {
    const held = [...this.held.values()].reduce((sum, count) => sum + count, 0);
    return `${this.steps} steps, ${this.confirmations} confirmations (${held} of changes issued during a hold), ${this.powerCuts} power cuts`;
  }
}

export class Trial {
  readonly #rig: Rig;
  readonly #seed: number;
  readonly #chance: Chance;
  readonly #tally: Tally;
  readonly #oracle = new Oracle();
  readonly #ids = { next: 1 };
  readonly #steps = new Map<number, Step>();
  readonly #drained: Promise<unknown>;
  #programs: Program[] = [];
  #over = 0;
  /** The first step that was issued during the hold of this round. */
  #firstHeld = Infinity;
  #isHeld = false;
  #hasPower = true;

  constructor(rig: Rig, seed: number, tally: Tally) {
    this.#rig = rig;
    this.#seed = seed;
    this.#chance = new Chance(seed);
    this.#tally = tally;
    assert.ok(rig.application.stdout !== null);
    // A power cut may close the pipe while steps are still in it.
    rig.application.stdin?.on('error', () => undefined);
    const lines = createInterface(rig.application.stdout).on('line', (line) => this.#take(line));
    this.#drained = once(lines, 'close');
  }

  /** Replaces the programs with new ones, and runs them. The link is held in the second half of each round. */
  async runPrograms(): Promise<void> {
    await this.run(this.#programs.flatMap((program) => program.close()));
    const programs = Array.from(
      { length: programsAtOnce },
      (_, n) =>
        new Program(
          this.#chance,
          this.#ids,
          `p${this.#ids.next}-${n}`,
          n * maxThreads,
          this.#rig.isOnVolume,
        ),
    );
    this.#programs = programs;
    await this.run(programs.flatMap((program) => program.begin()));
    for (let round = 0; round < roundsOfProgram; round++) {
      const steps = programs.map((program) => program.next());
      // Races go another way when a program has the machine to itself.
      for (const group of this.#chance.is(0.5) ? steps : [steps.flat()]) await this.run(group);
      await this.run(programs.flatMap((program) => program.settle()));
      await this.runHeld(
        programs.flatMap((one) => (this.#chance.is(0.8) ? one.probe() : one.next())),
      );
    }
  }

  /** Runs steps to their end. */
  run(steps: readonly Step[]): Promise<void> {
    this.#issue(steps);
    return this.#reach(this.#steps.size);
  }

  /** Runs steps as far as they get while the link is held, and then to their end. */
  async runHeld(steps: readonly Step[]): Promise<void> {
    await this.#issueHeld(steps);
    this.#isHeld = false;
    await this.#rig.release();
    await this.#reach(this.#steps.size);
    this.#firstHeld = Infinity;
  }

  /** Cuts the power during a hold or in the middle of a round, and examines what is left. */
  async cutPower(): Promise<void> {
    const steps = this.#programs.flatMap((program) => program.next());
    if (this.#chance.is(0.3)) await this.#issueHeld(steps);
    else {
      this.#issue(steps);
      await this.#reach(this.#steps.size - this.#chance.below(steps.length));
    }
    this.#hasPower = false;
    const surveys = await this.#rig.cutPower();
    await this.#drained;
    this.#tally.powerCuts++;
    for (const [server, survey] of Object.entries(surveys)) {
      const [loss] = this.#oracle.losses(survey);
      if (loss !== undefined) this.#report(loss.step, `the ${server} has lost what ${loss.text}`);
    }
  }

  #issue(steps: readonly Step[]): void {
    for (const step of steps) {
      this.#steps.set(step.id, step);
      this.#oracle.issued(step);
    }
    this.#rig.application.stdin?.write(steps.map((step) => `${lineOf(step)}\n`).join(''));
  }

  async #issueHeld(steps: readonly Step[]): Promise<void> {
    await this.#rig.hold();
    this.#isHeld = true;
    this.#firstHeld = steps[0]?.id ?? Infinity;
    this.#issue(steps);
    await this.#rig.disturb?.();
    for (let seen = -1; seen < this.#over; await delay(this.#rig.quietMs)) seen = this.#over;
  }

  #reach(count: number): Promise<void> {
    const { application } = this.#rig;
    const isReached = async () => {
      const end = application.exitCode ?? application.signalCode;
      assert.equal(end, null, `seed ${this.#seed}: the application has ended with ${end}`);
      return this.#over >= count;
    };
    return until(`the end of a round with the seed ${this.#seed}`, isReached, limitMs);
  }

  #take(line: string): void {
    const [id, began, ended, result] = line.split(' ');
    // After a power cut, calls fail, and the last line may be incomplete.
    if (result !== 'ok' && !this.#hasPower) return;
    const step = this.#steps.get(Number(id));
    assert.ok(step !== undefined, line);
    const tally = this.#tally;
    this.#over++;
    tally.steps++;
    if (result !== 'ok') return this.#report(step, `"${lineOf(step)}" failed with ${result}`);
    const confirmed = this.#oracle.succeeded({ step, began: Number(began), ended: Number(ended) });
    if (confirmed.length > 0) tally.confirmations++;
    const fresh = confirmed.find((change) => change.step.id >= this.#firstHeld);
    if (fresh === undefined) return;
    tally.held.set(step.call, (tally.held.get(step.call) ?? 0) + 1);
    if (!this.#isHeld) return;
    this.#report(step, `"${lineOf(step)}" confirmed step ${fresh.step.id} while the link was held`);
  }

  /** Notes a problem, followed by the steps of its program that led to it. */
  #report(step: Step, problem: string): void {
    const programOf = ({ thread }: Step) => Math.floor(thread / maxThreads);
    const earlier = [...this.#steps.values()].filter(
      (other) => other.id <= step.id && programOf(other) === programOf(step),
    );
    const lines = [`seed ${this.#seed}: ${problem}`, ...earlier.slice(-16).map(lineOf)];
    this.#tally.problems.push(lines.join('\n  '));
  }
}
