/** Notices that systemd has started a service, without asking it. */
import { type FSWatcher, watch } from 'node:fs';
import { runsFolder } from '../../system/units.ts';

export class UnitStarts {
  readonly #folder: string;
  #watcher: FSWatcher | null = null;

  constructor(folder = runsFolder) {
    this.#folder = folder;
  }

  /** Returns false only if no service has started or stopped since the last call. */
  take(): boolean {
    if (this.#watcher !== null) return false;
    const close = (): void => this.close();
    try {
      this.#watcher = watch(this.#folder, { persistent: false }, close).on('error', close);
    } catch {
      // Without systemd, or without room in inotify, every call returns true.
    }
    return true;
  }

  close(): void {
    this.#watcher?.close();
    this.#watcher = null;
  }
}
