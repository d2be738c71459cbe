/** What the scripts of a module tell the unit of its guest, and each other. It ends with each stop. */
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { permitOf } from './names.ts';

export interface Terms {
  readonly module: string;
  /** The replicated folder of the guest. */
  readonly folder: string;
  readonly isRehearsal: boolean;
}

type Mark =
  /** libvirt's hook lets the guest start. */
  | 'attended'
  /** The guest's frames pass. */
  | 'leased'
  /** It has passed a check. */
  | 'answered'
  /** It has failed several in a row since then. */
  | 'silent'
  /** It has failed them for good. */
  | 'hung'
  /** The next stop must not save its memory. */
  | 'boot'
  /** The next stop must not wait for its writes. */
  | 'kill';

export class Permit {
  readonly #guest: string;
  readonly #folder: string;

  constructor(guest: string) {
    this.#guest = guest;
    this.#folder = permitOf(guest);
  }

  grant(terms: Terms): void {
    this.revoke();
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    writeFileSync(join(this.#folder, 'terms'), JSON.stringify(terms));
  }

  revoke(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Throws HF-GUEST-004 unless the guest may run on this server. */
  terms(): Terms {
    const file = join(this.#folder, 'terms');
    if (!existsSync(file)) throw new HoldfastError('HF-GUEST-004', { guest: this.#guest });
    return JSON.parse(readFileSync(file, 'utf8')) as Terms;
  }

  mark(name: Mark): void {
    if (existsSync(this.#folder)) writeFileSync(join(this.#folder, name), String(uptimeMs()));
  }

  unmark(name: Mark): void {
    rmSync(join(this.#folder, name), { force: true });
  }

  /** Returns how long ago a mark was made, or null if there is none. */
  ageMs(name: Mark): number | null {
    const file = join(this.#folder, name);
    return existsSync(file) ? uptimeMs() - Number(readFileSync(file, 'utf8')) : null;
  }

  has(name: Mark): boolean {
    return this.ageMs(name) !== null;
  }
}

const uptimeMs = (): number => Number(process.hrtime.bigint() / 1_000_000n);
