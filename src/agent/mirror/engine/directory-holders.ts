/**
 * Finds processes that had a directory of the mirror before it was mounted there, such as a container with the
 * directory as its volume, or a daemon with an open file. Their writes bypass the engine and reach only the disk
 * of this server. An order to start is refused because of them, since an operator is present who can stop them.
 * A server that takes over, or that starts at boot, serves anyway, and shows an alert until these processes have
 * ended.
 */
import { alertId } from '../../../messages/alert-ids.ts';
import { replicatedPathsOf } from '../../../config/conflicts.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { HoldfastError } from '../../../errors.ts';
import type { Holder } from '../../../native/replica.ts';
import type { MirrorPorts } from '../ports.ts';

const takeoverMs = 500;
/** How often to check again while there are such processes. */
const everyMs = 10_000;
/** Number of processes that an alert names. A longer list would hide other alerts. */
const namedMax = 3;

/** @see MirrorHolders.refuse */
export function refuseHolders(module: string, holders: readonly Holder[]): void {
  const held = holders.filter(({ how }) => how !== 'inside');
  if (held.length > 0) throw new HoldfastError('HF-MIRROR-042', { module, who: whoText(held) });
}

export class MirrorHolders {
  readonly #config: () => ModuleConfig;
  readonly #ports: MirrorPorts;
  #timer: NodeJS.Timeout | null = null;
  /**
   * Changes with each call of `watch` and `end`, so that the result of an earlier check is ignored.
   */
  #watch = 0;
  #told = '';

  constructor(config: () => ModuleConfig, ports: MirrorPorts) {
    this.#config = config;
    this.#ports = ports;
  }

  /**
   * Throws HF-MIRROR-042 if a process would write past the mirror. A shell that only has its
   * working directory there may stay.
   */
  async refuse(): Promise<void> {
    refuseHolders(this.#config().name, await this.#find(replicatedPathsOf(this.#config())));
  }

  /** Called when the engine has the directories. An alert names the processes that bypass it. */
  watch(): void {
    this.end();
    void this.#look(this.#watch);
  }

  /** Like `watch`, but waits until a takeover is likely to be over, because the check reads all processes. */
  watchSoon(): void {
    this.end();
    this.#timer = setTimeout(() => this.watch(), takeoverMs).unref();
  }

  end(): void {
    this.#watch += 1;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    this.#tell([]);
  }

  async #look(watch: number): Promise<void> {
    const held = await this.#find();
    if (watch !== this.#watch) return;
    this.#tell(held);
    // No further process can appear later, because the mirror's mount covers the directory.
    if (held.length === 0) return;
    this.#timer = setTimeout(() => void this.#look(watch), everyMs).unref();
  }

  async #find(
    dirs = this.#config().rfs?.directories.map(({ dir }) => dir) ?? [],
  ): Promise<readonly Holder[]> {
    return dirs.length === 0 ? [] : this.#ports.engine.holders(dirs);
  }

  #tell(held: readonly Holder[]): void {
    const { name } = this.#config();
    const who = held.length === 0 ? '' : whoText(held);
    const text = `${who}: what is written that way exists only on this server until the copies have been compared; stop or restart the process`;
    this.#ports.alert(
      alertId('held', { module: name }),
      who !== '',
      'critical',
      `${name}: ${text}`,
    );
    if (who !== '' && who !== this.#told) {
      this.#ports.record('alert', `bypassing the mirror: ${who}`, { held });
    }
    this.#told = who;
  }
}

/**
 * Returns a text such as "process 812 (postgres) has /srv/data/log open, process 97 (bash) is
 * working in /srv/data".
 */
function whoText(held: readonly Holder[]): string {
  const named = held.slice(0, namedMax).map(({ pid, name, how, path, dir }) => {
    if (pid === 0) return `the mount ${path} leads to ${dir}`;
    const what = {
      writes: `has ${path} open`,
      inside: `is working in ${path}`,
      mount: `has ${dir} mounted at ${path}`,
    }[how];
    return `process ${pid} (${name}) ${what}`;
  });
  const more = held.length - named.length;
  return `${named.join(', ')}${more > 0 ? `, and ${more} more` : ''}`;
}
