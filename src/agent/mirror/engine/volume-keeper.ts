/**
 * `sync` cannot report that a volume has failed, so it must not return while a client could hear of it. A *keeper*
 * makes it wait after the death of the whole engine (docs/internals/volumes.md).
 */
import { type Keeper, keepConnections } from '../../../native/volume.ts';
import { enginePids, signalQuietly } from './process.ts';

/** The stop script gets this long to end the application while its writes still wait. */
const graceMs = 3000;
const retryMs = 60_000;

export interface KeeperPorts {
  /** Returns a word that only the keepers of this module have among their arguments. */
  readonly mark: () => string;
  readonly nowMs: () => number;
  readonly tell: (text: string) => void;
}

export class VolumeKeeper {
  readonly #ports: KeeperPorts;
  #keeper: Keeper | null = null;
  #failed: { readonly worker: number; readonly againMs: number } | null = null;
  #grace: NodeJS.Timeout | undefined;

  constructor(ports: KeeperPorts) {
    this.#ports = ports;
  }

  /** Starts a keeper unless there is one. If it `replaces` those of previous agents, they end once it has begun. */
  async keep(worker: number | undefined, replaces: boolean): Promise<void> {
    const { mark, nowMs, tell } = this.#ports;
    if (this.#keeper !== null || worker === undefined) return;
    if (this.#failed?.worker === worker && nowMs() < this.#failed.againMs) return;
    const keeper = keepConnections(worker, mark(), () => {
      if (this.#keeper === keeper) this.#keeper = null;
    });
    this.#keeper = keeper;
    const why = await keeper.began;
    if (why === null) {
      if (replaces && this.#keeper === keeper) this.#kill(keeper.pid);
      return;
    }
    if (this.#failed?.worker !== worker)
      tell(`if the engine dies, \`sync\` will not wait for its volumes: ${why}`);
    this.#failed = { worker, againMs: nowMs() + retryMs };
  }

  /** The engine is gone. Nothing can end a process that waits for it, so the stop might wait for the keeper. */
  letGoSoon(): void {
    this.#grace ??= setTimeout(() => this.letGo(), graceMs).unref();
  }

  /** Ends the keepers. The stop must have begun, which silences the virtual IPs. */
  letGo(): void {
    this.abandon();
    this.#kill();
  }

  /** Leaves the keeper to the next agent. */
  abandon(): void {
    clearTimeout(this.#grace);
    this.#grace = undefined;
    this.#keeper?.abandon();
    this.#keeper = null;
  }

  #kill(spared?: number): void {
    for (const pid of enginePids(this.#ports.mark()))
      if (pid !== spared) signalQuietly(pid, 'SIGKILL');
  }
}
