/** The file that exists while a mirror serves here, and the words by which a cron job tests for it. */
import { chmodSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** It lies beside the agent's folder, which other users cannot enter. A reboot removes it. */
const markOf = (module: string, run = '/run/holdfast'): string => `${run}-primary/${module}`;

/** This script runs a command under the host name that the units of a module see. */
export const environmentOf = (module: string): string => `/usr/local/bin/holdfast-env-${module}`;

export function guardOf(module: string, hasHostName: boolean): string {
  const name = hasHostName ? `. ${environmentOf(module)}; ` : '';
  return `test -e ${markOf(module)} || exit 0; ${name}`;
}

/** Matches the guard of any module, and captures its name. */
export const anyGuard =
  /^test\s+-e\s+\/run\/holdfast-primary\/(\S+)\s*\|\|\s*exit 0;\s*(?:\. \S+holdfast-env-\S+; )?/;

export class PrimaryMark {
  readonly #path: string;
  #isSet: boolean | null = null;

  constructor(run: string, module: string) {
    this.#path = markOf(module, run);
  }

  set(isSet: boolean): void {
    if (isSet === this.#isSet) return;
    try {
      if (isSet) {
        mkdirSync(dirname(this.#path), { recursive: true });
        chmodSync(dirname(this.#path), 0o755);
        writeFileSync(this.#path, '');
      } else rmSync(this.#path, { force: true });
      this.#isSet = isSet;
    } catch {
      // A full /run has an alert of its own, and the next call tries again.
    }
  }
}
