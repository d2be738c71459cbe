/** A simulated server of a manual mirror: everything on it that outlives an agent. */
import type { ManualRole, ManualSaved, RunEffect } from '../core/manual/types.ts';
import { ManualAgent } from './manual-agent.ts';
import type { ManualChecks } from './manual-checks.ts';
import { ManualEngine } from './manual-engine.ts';
import type { ManualWorld } from './manual-world.ts';

interface Script {
  readonly effect: RunEffect;
  ended: (why: string | null) => void;
}

export class ManualServer {
  readonly id: number;
  readonly engine: ManualEngine;
  readonly #world: ManualWorld;
  readonly #checks: ManualChecks;
  peer: ManualServer = this;
  agent: ManualAgent | null = null;
  /** The epoch on the agent's disk. */
  stored = 0;
  /** The state in /run. */
  saved: ManualSaved | null = null;
  /** It may be running from the start of its start script to the end of the forced stop script. */
  application: ManualRole | null = null;
  script: Script | null = null;
  /** Counts the boots. */
  #boot = 0;
  /** When the engine has handled all requests so far. */
  #engineFreeMs = 0;

  constructor(world: ManualWorld, checks: ManualChecks, id: number) {
    this.id = id;
    this.#world = world;
    this.#checks = checks;
    this.engine = new ManualEngine(world, id, () => {
      checks.engineChanged(this);
      checks.nothingIsLost();
      this.agent?.onStatus();
    });
  }

  startAgent(): void {
    if (this.agent !== null) return;
    this.agent = new ManualAgent(this.#world, this.#checks, this);
    this.agent.begin();
  }

  killAgent(): void {
    const { agent } = this;
    if (agent === null) return;
    this.#world.note(this.id, 'the agent dies');
    this.agent = null;
    agent.end();
    this.#checks.loseTrack(this);
    // The requests of the dead agent have reached the engine by then.
    this.#world.after(this.#world.chance.between(200, 3000), () => this.startAgent());
  }

  losePower(): void {
    this.#world.note(this.id, 'loses power');
    this.#boot++;
    this.killAgent();
    this.saved = this.application = this.script = null;
    this.engine.end();
    this.#checks.stopped(this);
  }

  killEngine(): void {
    if (this.engine.role === null) return;
    this.#world.note(this.id, 'the engine dies');
    this.engine.end();
    this.agent?.onEngineDeath();
  }

  /** The engine handles requests in order, even if the agent that sent them has died. */
  request(handle: () => void): void {
    const world = this.#world;
    const boot = this.#boot;
    this.#engineFreeMs = Math.max(this.#engineFreeMs, world.nowMs) + world.chance.between(1, 20);
    world.after(this.#engineFreeMs - world.nowMs, () => {
      if (boot === this.#boot) handle();
    });
  }

  runScript(effect: RunEffect, ended: Script['ended']): void {
    const world = this.#world;
    this.#checks.scriptBegins(this, effect, world.nowMs);
    if (effect.script === 'start_prim') this.application = 'prim';
    if (effect.script === 'start_second') this.application = 'second';
    const script = { effect, ended };
    this.script = script;
    const why = world.strikes('scriptFails') ? `${effect.script} failed` : null;
    world.after(world.takes(200, 'scriptSlow', world.chance.pick([5000, 90_000])), () =>
      this.#endScript(script, why),
    );
  }

  cancelScript(): void {
    const { script } = this;
    if (script !== null) this.#world.after(10, () => this.#endScript(script, 'it was cut short'));
  }

  #endScript(script: Script, why: string | null): void {
    if (this.script !== script) return;
    this.script = null;
    if (script.effect.force) this.application = null;
    if (script.effect.script.startsWith('start_') && why === null) this.#checks.started(this);
    script.ended(why);
  }
}
