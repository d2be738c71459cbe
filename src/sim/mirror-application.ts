/** The application of one simulated server, and its scripts, which survive the agent that started them. */
import type { Outcome, ScriptName } from '../core/mirror/types.ts';
import type { MirrorWorld } from './mirror-world.ts';

/** How an application cannot run: start_prim fails, start_prim asks for an operator, or the application never answers. */
export const defects = ['fails', 'refuses', 'mute'] as const;

export class SimApp {
  readonly #world: MirrorWorld;
  runs = false;
  healthy = true;
  scriptFails = false;
  /** Unlike all faults, this never ends. */
  defect: (typeof defects)[number] | null = null;
  /** The probability that the directories cannot be mounted for the application. */
  mountFailure = 0;
  /** When the current script ends. Scripts run one after another, even if a different agent waits for them. */
  #freeMs = 0;
  /** Incremented whenever the power fails or returns. Whatever was running before then never ends. */
  #life = 0;

  constructor(world: MirrorWorld) {
    this.#world = world;
  }

  mountFails(): boolean {
    return this.mountFailure > 0 && this.#world.chance.is(this.mountFailure);
  }

  power(): void {
    this.#life++;
    this.#freeMs = 0;
    this.runs = false;
  }

  script(script: ScriptName, done: (outcome: Outcome) => void): void {
    const { chance, nowMs } = this.#world;
    const life = this.#life;
    this.#freeMs = Math.max(this.#freeMs, nowMs) + chance.between(1, 60);
    this.#world.at(this.#freeMs, () => {
      if (this.#life !== life) return;
      const defect = script === 'start_prim' && this.defect !== 'mute' ? this.defect : null;
      const ok = defect === null && !(this.scriptFails && script.startsWith('start_'));
      if (script === 'start_prim' && ok) this.runs = true;
      if (script === 'stop_prim') this.runs = false;
      done({ ok, why: ok ? '' : 'exit 1', isRefusal: defect === 'refuses' });
    });
  }
}
