/**
 * Keeps the directories of a started mirror read-only while no engine has them: between two roles, during a restart,
 * and while it waits after a boot. They become plain only when the module stops.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleConfig } from '../../../config/model.ts';
import type { MirrorState } from '../../../core/mirror/machine.ts';
import { engineFolder, type MirrorPorts } from '../ports.ts';

/** A disk that does not respond delays the module for this long. */
const limitMs = 10_000;

export class DirectoryGuard {
  readonly #config: () => ModuleConfig;
  readonly #ports: MirrorPorts;
  readonly #guardVolumes: () => Promise<void>;
  #done: Promise<void> = Promise.resolve();
  #aim = '';

  constructor(config: () => ModuleConfig, ports: MirrorPorts, guardVolumes = async () => {}) {
    this.#guardVolumes = guardVolumes;
    this.#config = config;
    this.#ports = ports;
  }

  /** Resolves when the mounts are as the last state requires. */
  get done(): Promise<void> {
    return this.#done;
  }

  follow({ phase, after, data }: MirrorState): void {
    const isOver = phase === 'stopped' || (phase === 'poststop' && after !== 'start');
    // When `data` changes, a disk may have been mounted.
    const aim = isOver ? 'plain' : phase === 'waiting' ? `guarded ${JSON.stringify(data)}` : '';
    if (aim === this.#aim) return;
    this.#aim = aim;
    const config = this.#config();
    if (aim === '' || config.rfs === null) return;
    this.#done = this.#done.then(() =>
      Promise.race([
        isOver ? this.#ports.unmountLeft(config, 'guards') : this.#raise(config),
        delay(limitMs, undefined, { ref: false }),
      ]),
    );
  }

  async #raise({ name, rfs }: ModuleConfig): Promise<void> {
    const dirs = rfs?.directories.map(({ dir }) => dir) ?? [];
    const reason = await this.#ports.engine.guard(engineFolder(this.#ports.paths, name), dirs);
    await this.#guardVolumes();
    if (reason === null) return;
    this.#ports.record('alert', `its directories cannot be made read-only: ${reason}`, { reason });
  }
}
