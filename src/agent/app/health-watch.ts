/**
 * Runs the health gate of a module while its application runs. During maintenance, clients are kept away from an
 * application that does not answer, but nothing else follows.
 */
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { MirrorState } from '../../core/mirror/machine.ts';
import type { ModulePorts } from '../module/ports.ts';

/** `overdue`: the application may not have answered since the end of maintenance, so that its action is due. */
export type HearReady = (answer: {
  readonly up: boolean;
  readonly why: string;
  readonly overdue: boolean;
  readonly alive?: boolean;
}) => void;

/**
 * Returns true if the application of a former agent had answered since its start, and then stopped answering. Until its
 * first answer, the timer of its start limit runs. If there is no limit, it may still be starting.
 */
export function hasGoneSilent(
  { phase, timers }: Pick<MirrorState, 'phase' | 'timers'>,
  ready: Pick<ReadyConfig, 'startTimeoutMs'> | null,
): boolean {
  const isLimited = ready !== null && ready.startTimeoutMs > 0;
  return phase === 'primGate' && isLimited && timers.answer === undefined;
}

export class ReadyWatch {
  readonly #start: ModulePorts['watch'];
  readonly #hear: HearReady;
  #watcher: { stop(): void } | null = null;
  #config: ModuleConfig | null = null;
  #maintenance = false;
  #answered = false;
  /** The application has answered and then stopped answering, which has led to nothing so far. */
  #isSilent = false;
  /** Its last answer was that it is alive but not ready. */
  #isAlive = false;

  constructor(start: ModulePorts['watch'], hear: HearReady) {
    this.#start = start;
    this.#hear = hear;
  }

  /** Returns the configuration as it is in force: without the action of `<ready>` during maintenance. */
  inForce(config: ModuleConfig): ModuleConfig {
    if (!this.#maintenance || config.ready === null) return config;
    return { ...config, ready: { ...config.ready, action: 'noaction' } };
  }

  /** Starts the gate for a running application, or ends it if `config` is null. */
  watch(config: ModuleConfig | null): void {
    this.#answered = false;
    this.#isSilent = false;
    if (config === null) this.#isAlive = false;
    this.#run(config);
  }

  /** Takes over an application that did not answer when the previous agent ended. */
  assumeSilent(): void {
    this.#isSilent = true;
  }

  /** At the end of maintenance, the application has to fail as often as at any other time before it is restarted. */
  maintain(on: boolean): void {
    const hasEnded = this.#maintenance && !on;
    this.#maintenance = on;
    if (hasEnded) this.#run(this.#config);
  }

  #run(config: ModuleConfig | null): void {
    this.#watcher?.stop();
    this.#watcher = null;
    this.#config = config;
    if (config === null || config.ready === null) return;
    this.#watcher = this.#start(config.ready, config, (up, why, isAlive = false) => {
      const wasAlive = this.#isAlive;
      this.#isAlive = isAlive;
      if (isAlive) return this.#hear({ up, why, overdue: false, alive: true });
      this.#isSilent = !up && (this.#isSilent || this.#answered);
      this.#answered = up;
      const overdue = this.#isSilent && !this.#maintenance;
      this.#hear({ up, why, overdue, ...(wasAlive && { alive: false }) });
    });
  }
}
