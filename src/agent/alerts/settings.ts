/**
 * The secrets of the channels, and the silences. Every server keeps all of them in a file that only root can read, and
 * the newest change of each one wins.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { Setting } from '../../alerts/forms.ts';
import { silenceMaxMs } from '../../alerts/limits.ts';
import { HoldfastError } from '../../errors.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';

export const Settings = z.array(Setting).readonly();

const stored: StoreKind<readonly Setting[]> = {
  kind: 'alert-settings',
  version: 1,
  parse: (content) => Settings.parse(content),
};

/** Of each kind. All of them must fit into one message to another server. */
const mostOfKind = 100;
const againMs = 5000;

const nameOf = ({ kind, name }: Pick<Setting, 'kind' | 'name'>): string => `${kind} ${name}`;

const fileIn = (state: string): string => join(state, 'alert-settings.json');

/** Reads the secrets for a program other than the agent, and changes nothing. */
export async function storedSecrets(state: string): Promise<ReadonlyMap<string, string | null>> {
  const all = (await DurableFile.inspect(fileIn(state), stored)) ?? [];
  return new Map(all.filter(({ kind }) => kind === 'secret').map((one) => [one.name, one.value]));
}

export class AlertSettings {
  readonly #file: DurableFile<readonly Setting[]>;
  readonly #all = new Map<string, Setting>();
  readonly #onTrouble: (error: HoldfastError | null) => void;
  #again: NodeJS.Timeout | undefined;

  private constructor(
    file: DurableFile<readonly Setting[]>,
    onTrouble: (error: HoldfastError | null) => void,
  ) {
    this.#file = file;
    this.#onTrouble = onTrouble;
  }

  static async open(
    state: string,
    onTrouble: (error: HoldfastError | null) => void,
  ): Promise<AlertSettings> {
    const opened = await DurableFile.open(fileIn(state), stored);
    const settings = new AlertSettings(opened.file, onTrouble);
    for (const one of opened.stored.value ?? []) settings.#all.set(nameOf(one), one);
    onTrouble(opened.stored.damage);
    return settings;
  }

  /** Includes those that were removed, so that a server that was away does not bring them back. */
  all(): readonly Setting[] {
    return [...this.#all.values()];
  }

  secret(name: string): string | null {
    return this.#all.get(nameOf({ kind: 'secret', name }))?.value ?? null;
  }

  /** Returns those of one kind that are in force. */
  inForce(kind: Setting['kind']): readonly Setting[] {
    const lasts = (one: Setting): boolean => kind === 'secret' || one.untilWallMs > Date.now();
    return this.all().filter((one) => one.kind === kind && one.value !== null && lasts(one));
  }

  /** Resolves when the change is on disk. Rejects with HF-NOTIFY-003 or HF-AGENT-100. */
  async set(change: Omit<Setting, 'setWallMs'>): Promise<void> {
    const others = this.inForce(change.kind).filter(({ name }) => name !== change.name);
    if (change.value !== null && others.length >= mostOfKind) {
      throw new HoldfastError('HF-NOTIFY-003', { what: `${change.kind}s`, max: mostOfKind });
    }
    // A change wins over the previous one, even if the clock of this server is behind.
    const before = this.#all.get(nameOf(change))?.setWallMs ?? 0;
    this.#all.set(nameOf(change), { ...change, setWallMs: Math.max(Date.now(), before + 1) });
    const error = await this.#store();
    if (error !== null) throw error;
  }

  /** Takes what is newer on another server. Returns true if there was something. */
  merge(theirs: readonly Setting[]): boolean {
    const newer = theirs.filter((one) => isKept(one) && isNewer(one, this.#all.get(nameOf(one))));
    for (const one of newer) this.#all.set(nameOf(one), one);
    if (newer.length > 0) void this.#store();
    return newer.length > 0;
  }

  async #store(): Promise<HoldfastError | null> {
    for (const [name, one] of this.#all) if (!isKept(one)) this.#all.delete(name);
    clearTimeout(this.#again);
    await this.#file.write(this.all());
    // The file keeps its previous content as a spare, in which a replaced secret must not live on.
    const outcome = await this.#file.write(this.all());
    if (!outcome.ok) this.#again = setTimeout(() => void this.#store(), againMs).unref();
    const error = outcome.ok ? null : outcome.error;
    this.#onTrouble(error);
    return error;
  }
}

/** A silence is forgotten when none that it has replaced can still be in force. */
const isKept = ({ kind, setWallMs }: Setting): boolean =>
  kind === 'secret' || setWallMs + silenceMaxMs > Date.now();

function isNewer(one: Setting, other: Setting | undefined): boolean {
  if (other === undefined || one.setWallMs > other.setWallMs) return true;
  return one.setWallMs === other.setWallMs && JSON.stringify(one) > JSON.stringify(other);
}
