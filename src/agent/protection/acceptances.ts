/** The risks that administrators have accepted. Every server stores all of them, and the newest change of each one wins. */
import { join } from 'node:path';
import * as z from 'zod';
import { HoldfastError } from '../../errors.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';

const Decision = z.object({
  module: z.string(),
  id: z.string(),
  /** A revoked acceptance is kept, so that a server that was away does not bring it back. */
  accepted: z.boolean(),
  text: z.string(),
  comment: z.string(),
  by: z.string(),
  wallMs: z.number(),
});
export type Decision = z.infer<typeof Decision>;
export const Decisions = z.array(Decision).readonly();

const stored: StoreKind<readonly Decision[]> = {
  kind: 'accepted-risks',
  version: 1,
  parse: (content) => Decisions.parse(content),
};

/** So many acceptances, and as many revocations, fit into one message to another server. */
const max = 400;
const retryMs = 5000;

const keyOf = ({ module, id }: Pick<Decision, 'module' | 'id'>): string => `${module} ${id}`;

export class Acceptances {
  readonly #all = new Map<string, Decision>();
  readonly #onChange: () => void;
  readonly #onTrouble: (error: HoldfastError | null) => void;
  readonly #file: Promise<DurableFile<readonly Decision[]>>;
  #retry: NodeJS.Timeout | undefined;

  constructor(
    state: string,
    onChange: () => void,
    onTrouble: (error: HoldfastError | null) => void,
  ) {
    this.#onChange = onChange;
    this.#onTrouble = onTrouble;
    this.#file = DurableFile.open(join(state, 'accepted-risks.json'), stored).then((opened) => {
      this.#take(opened.stored.value ?? []);
      onTrouble(opened.stored.damage);
      return opened.file;
    });
  }

  all(): readonly Decision[] {
    return [...this.#all.values()];
  }

  of(module: string): readonly Decision[] {
    return this.all().filter((one) => one.module === module && one.accepted);
  }

  /** Resolves when the changes are on disk. Rejects with HF-RISK-044, or with HF-AGENT-100 although they apply. */
  async set(changes: readonly Omit<Decision, 'wallMs'>[]): Promise<void> {
    await this.#file;
    const keys = [...this.all(), ...changes].filter(({ accepted }) => accepted).map(keyOf);
    if (changes.some(({ accepted }) => accepted) && new Set(keys).size > max) {
      throw new HoldfastError('HF-RISK-044', { max });
    }
    for (const change of changes) {
      // A change wins over the previous one, even if the clock of this server is behind.
      const before = this.#all.get(keyOf(change))?.wallMs ?? 0;
      this.#take([{ ...change, wallMs: Math.max(Date.now(), before + 1) }]);
    }
    const error = await this.#store();
    if (error !== null) throw error;
  }

  /** Takes what is newer on another server. */
  async merge(theirs: readonly Decision[]): Promise<void> {
    await this.#file;
    if (this.#take(theirs)) await this.#store();
  }

  #take(decisions: readonly Decision[]): boolean {
    const newer = decisions.filter((one) => isNewer(one, this.#all.get(keyOf(one))));
    for (const one of newer) this.#all.set(keyOf(one), one);
    const revoked = this.all().filter(({ accepted }) => !accepted);
    for (const one of revoked.sort((a, b) => b.wallMs - a.wallMs).slice(max)) {
      this.#all.delete(keyOf(one));
    }
    if (newer.length > 0) this.#onChange();
    return newer.length > 0;
  }

  async #store(): Promise<HoldfastError | null> {
    const outcome = await (await this.#file).write(this.all());
    clearTimeout(this.#retry);
    if (!outcome.ok) this.#retry = setTimeout(() => void this.#store(), retryMs).unref();
    const error = outcome.ok ? null : outcome.error;
    this.#onTrouble(error);
    return error;
  }
}

function isNewer(one: Decision, other: Decision | undefined): boolean {
  if (other === undefined || one.wallMs > other.wallMs) return true;
  return one.wallMs === other.wallMs && other.accepted && !one.accepted;
}
