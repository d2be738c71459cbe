/**
 * The volumes of a mirror on this server (docs/internals/volumes.md). Other processes do all the work on them,
 * because a volume's writes may wait for a decision of this agent.
 */
import { mkdir } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { ModuleConfig } from '../../../config/model.ts';
import { bytesText } from '../../../config/values.ts';
import { type Volume, volumesOf } from '../../../config/volumes.ts';
import type { VolumeStatus } from '../../../contract/agent.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import { alertId } from '../../../messages/alert-ids.ts';
import { onVolume, type VolumeSpace, watchVolume } from '../../../native/volume.ts';
import { readMounts } from '../../../system/mounts.ts';
import { unlessAborted, within } from '../../../system/time-limit.ts';
import type { StartObstacle } from '../../app/scripts.ts';
import { engineFolder, guardIndexOf, type MirrorPorts } from '../ports.ts';
import { controlSocket } from './process.ts';
import { VolumeKeeper } from './volume-keeper.ts';

/** The alert about space begins below this share of free blocks or inodes, and ends above the second. */
const lowShare = 0.1;
const enoughShare = 0.15;
const lookMs = 100;
/** An unmount is given up after this time without a change, which depends on whether syncs can succeed. */
const patienceMs = { answered: 15_000, frozen: 2500, all: 300_000 };
const retryMs = { watch: 1000, grow: 60_000 };

export interface VolumeHooks {
  /** Returns the process id of the engine's worker, unless it does not answer. */
  readonly worker: () => number | undefined;
  /** Returns the number of the engine's last change, whether its syncs are answered, and whether the peer is in sync. */
  readonly progress: () => Readonly<{
    last: number | undefined;
    isAnswered: boolean;
    isInSync: boolean;
  }>;
  /** The application has lost a volume, so the role must end. */
  readonly lost: (why: string) => void;
}

/** A volume that is mounted here. */
interface Mounted {
  unwatch: () => void;
  space?: VolumeSpace;
  isLow?: boolean;
  /** The size that was last asked for, and when to ask again. */
  asked?: { readonly bytes: number; readonly againMs: number };
  isGrowing?: boolean;
  whyNotGrown?: string | undefined;
}

export class MirrorVolumes {
  readonly #config: () => ModuleConfig;
  readonly #ports: MirrorPorts;
  readonly #hooks: VolumeHooks;
  readonly #keeper: VolumeKeeper;
  readonly #mounted = new Map<string, Mounted>();
  /** Resolves when the last mount or unmount has ended. */
  #done: Promise<unknown> = Promise.resolve();
  /** Changes with each `end`, so that a mount which ends later is not watched. */
  #term = 0;

  constructor(config: () => ModuleConfig, ports: MirrorPorts, hooks: VolumeHooks) {
    this.#config = config;
    this.#ports = ports;
    this.#hooks = hooks;
    this.#keeper = new VolumeKeeper({
      mark: () => `${controlSocket(ports.paths, config().name)}.keeper`,
      nowMs: ports.nowMs,
      tell: (text) => this.#tell(text),
    });
  }

  /** Creates the folders while no engine has them. Rejects with HF-VOLUME-001 or -002. */
  async prepare(): Promise<void> {
    for (const { dir, store } of volumesOf(this.#config()))
      await onVolume('prepare', { dir, store });
  }

  /** Mounts the volumes before the application starts. Never rejects. */
  async mount(signal: AbortSignal): Promise<StartObstacle | null> {
    const volumes = volumesOf(this.#config());
    if (volumes.length === 0) return null;
    const term = this.#term;
    const mountOne = async (volume: Volume): Promise<void> => {
      await onVolume('mount', volume);
      if (term === this.#term) this.#watch(volume.dir);
    };
    try {
      const kept = this.#keeper.keep(this.#hooks.worker(), false);
      await unlessAborted(Promise.all([kept, this.#inTurn(volumes, mountOne)]), signal);
      return null;
    } catch (error) {
      if (!(error instanceof HoldfastError)) return { why: 'it was interrupted', isRefusal: false };
      return { why: `${error.message}. ${error.hint}`, isRefusal: error.code === 'HF-VOLUME-001' };
    }
  }

  /** Makes the directories read-only while the module waits. Never rejects. */
  async guard(): Promise<void> {
    const config = this.#config();
    const state = engineFolder(this.#ports.paths, config.name);
    for (const [at, { dir, store }] of volumesOf(config).entries()) {
      await mkdir(state, { recursive: true, mode: 0o700 })
        .then(() => onVolume('guard', { dir, store, state, index: guardIndexOf(at) }))
        .catch((error: unknown) => this.#tell(messageOf(error)));
    }
  }

  /** Goes on with the volumes that a previous agent has mounted. While the application runs, a missing one is lost. */
  adopt(isServing: boolean): void {
    for (const { dir } of volumesOf(this.#config())) {
      const top = readMounts().findLast(({ point }) => point === dir);
      // The guard beneath a volume is read-only from the start.
      const isMounted = top?.type === 'ext4' && (top.isWritable || top.wasMadeReadOnly);
      if (isMounted || isServing) this.#watch(dir);
    }
  }

  /**
   * Unmounts the volumes, and then calls `endRole`. If their last writes cannot be confirmed, it does so earlier,
   * which makes those writes fail. The directories stay read-only.
   */
  async release<T>(endRole: () => Promise<T>): Promise<T> {
    const config = this.#config();
    if (volumesOf(config).length === 0) return endRole();
    this.end();
    this.#keeper.letGo();
    const state = engineFolder(this.#ports.paths, config.name);
    const unmountOne = async ({ dir }: Volume, at: number): Promise<void> => {
      await mkdir(state, { recursive: true, mode: 0o700 });
      const said = await onVolume('unmount', { dir, state, index: guardIndexOf(at) });
      if (said !== '') this.#tell(`the volume ${dir} was still in use; its users now get errors`);
    };
    const unmounted = this.#inTurn(volumesOf(config), unmountOne).catch((error: unknown) =>
      this.#tell(messageOf(error)),
    );
    await this.#whileWriting(unmounted);
    try {
      return await endRole();
    } finally {
      await within(patienceMs.answered, unmounted, () => undefined);
    }
  }

  /** Called when the engine is gone. The writes to the volumes go on waiting for a moment. */
  engineGone(): void {
    if (volumesOf(this.#config()).length > 0) this.#keeper.letGoSoon();
  }

  /** Gives the volumes their configured sizes. A copy that was `resynchronised` may lack reserved blocks. */
  follow(resynchronised = false): void {
    if (this.#mounted.size > 0) void this.#keeper.keep(this.#hooks.worker(), true);
    for (const volume of volumesOf(this.#config())) {
      const mounted = this.#mounted.get(volume.dir);
      if (mounted === undefined) continue;
      if (resynchronised) delete mounted.asked;
      const { bytes = 0, againMs = 0 } = mounted.asked ?? {};
      // A primary that is alone does not know whether the other server still lacks the room.
      const isAgain = this.#ports.nowMs() >= againMs && this.#hooks.progress().isInSync;
      const isDue = bytes !== volume.bytes || isAgain;
      if (isDue && mounted.isGrowing !== true) void this.#grow(volume, mounted);
    }
  }

  status(): VolumeStatus[] {
    return volumesOf(this.#config()).map(({ dir, store, bytes }) => {
      const { sizeBytes = null, freeBytes = null } = this.#mounted.get(dir)?.space ?? {};
      return { dir, store, configuredBytes: bytes, sizeBytes, freeBytes };
    });
  }

  /** Stops flushing the volumes, and leaves them mounted. */
  end(): void {
    this.#term += 1;
    this.#keeper.abandon();
    if (this.#mounted.size === 0) return;
    for (const { unwatch } of this.#mounted.values()) unwatch();
    this.#mounted.clear();
    this.#alert();
  }

  /** Works on all volumes at once, after any earlier work. It rejects only when all have ended. */
  #inTurn(volumes: readonly Volume[], work: (volume: Volume, at: number) => Promise<void>) {
    const all = this.#done.then(() => volumes.map(work));
    this.#done = all.then((each) => Promise.allSettled(each));
    return this.#done.then(async () => void (await Promise.all(await all)));
  }

  async #whileWriting(work: Promise<void>): Promise<void> {
    const ended = work.then(() => true);
    const beganMs = this.#ports.nowMs();
    let seen = { last: this.#hooks.progress().last, sinceMs: beganMs };
    while (!(await within(lookMs, ended, () => false))) {
      const { last, isAnswered } = this.#hooks.progress();
      const nowMs = this.#ports.nowMs();
      if (isAnswered && last !== seen.last) seen = { last, sinceMs: nowMs };
      const isStuck = nowMs - seen.sinceMs >= patienceMs[isAnswered ? 'answered' : 'frozen'];
      if (isStuck || nowMs - beganMs >= patienceMs.all)
        return this.#tell('the last writes to its volumes, which nobody had synced, are given up');
    }
  }

  #watch(dir: string): void {
    const mounted: Mounted = this.#mounted.get(dir) ?? { unwatch: () => {} };
    mounted.unwatch();
    this.#mounted.set(dir, mounted);
    mounted.unwatch = watchVolume(dir, {
      space: (space) => {
        const share = Math.min(space.freeBytes / space.sizeBytes, space.freeFiles / space.files);
        mounted.isLow = share < (mounted.isLow === true ? enoughShare : lowShare);
        mounted.space = space;
        this.#alert();
      },
      failed: (reason) => {
        this.#mounted.delete(dir);
        this.#alert();
        this.#hooks.lost(`the volume ${dir} is lost, because ${reason}`);
      },
      ended: () => {
        void delay(retryMs.watch, null, { ref: false }).then(() => {
          if (this.#mounted.get(dir) === mounted) this.#watch(dir);
        });
      },
    });
  }

  async #grow(volume: Volume, mounted: Mounted): Promise<void> {
    mounted.isGrowing = true;
    mounted.asked = { bytes: volume.bytes, againMs: Infinity };
    try {
      await this.#inTurn([volume], async () => void (await onVolume('grow', volume)));
      mounted.whyNotGrown = undefined;
    } catch (error) {
      const reason = error instanceof HoldfastError ? error.values['reason'] : messageOf(error);
      mounted.whyNotGrown = `${volume.dir} cannot get its size of ${bytesText(volume.bytes)}: ${reason}`;
      mounted.asked = { bytes: volume.bytes, againMs: this.#ports.nowMs() + retryMs.grow };
    }
    mounted.isGrowing = false;
    this.#alert();
  }

  #alert(): void {
    const { name: module } = this.#config();
    const faults = [...this.#mounted].flatMap(([dir, { isLow, whyNotGrown }]) => [
      ...(isLow === true ? [`${dir} has less than a tenth of its space or its inodes left`] : []),
      ...(whyNotGrown === undefined ? [] : [whyNotGrown]),
    ]);
    const text = `${module}: the volume ${faults.join('; the volume ')}`;
    this.#ports.alert(alertId('volume', { module }), faults.length > 0, 'warning', text);
  }

  #tell(text: string): void {
    this.#ports.record('alert', text, {});
  }
}
