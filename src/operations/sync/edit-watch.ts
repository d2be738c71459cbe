/** Notices edits of the configuration before the next inspection would. */
import { type FSWatcher, watch } from 'node:fs';
import { dirname, join } from 'node:path';
import { leftover } from '../../machine/inspection/checksums.ts';
import { orNull } from '../../machine/places.ts';

/** A renewal writes several files, which should be rehearsed together. */
const quietMs = 2000;
/** A file that changes all the time must not keep the servers inspecting. */
const restMs = 15_000;
const foldersMax = 200;

export class EditWatch {
  readonly #onEdit: () => void;
  #watchers: FSWatcher[] = [];
  #timer: NodeJS.Timeout | undefined;
  #nextMs = 0;

  constructor(onEdit: () => void) {
    this.#onEdit = onEdit;
  }

  /** Watches these paths instead of the former ones. What it misses, an inspection finds. */
  set(given: readonly string[]): void {
    const paths = new Set(given);
    const folders = [...new Set(given.map((path) => dirname(path)))].slice(0, foldersMax);
    const former = this.#watchers;
    this.#watchers = folders.flatMap((folder) => {
      const onEvent = (_: string, name: string | null): void => {
        if (name === null || leftover.test(name)) return;
        if (paths.has(folder) || paths.has(join(folder, name))) this.#edited();
      };
      const open = () => watch(folder, { persistent: false }, onEvent).on('error', () => null);
      return orNull(open) ?? [];
    });
    for (const watcher of former) watcher.close();
    if (given.length === 0) clearTimeout(this.#timer);
  }

  #edited(): void {
    const tell = (): void => {
      this.#nextMs = performance.now() + restMs;
      this.#onEdit();
    };
    clearTimeout(this.#timer);
    this.#timer = setTimeout(tell, Math.max(quietMs, this.#nextMs - performance.now())).unref();
  }
}
