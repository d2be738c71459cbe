/**
 * The durable copy of what the cluster remembers about its console: `console.json` in the state folder of each
 * server. Every change is a small state that is merged into the present one, whether it comes from an order on
 * this server or from another server.
 */
import { join } from 'node:path';
import * as z from 'zod';
import type { HoldfastError } from '../../errors.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import type { OidcAccess } from '../../contract/answers/access.ts';
import { type ConsoleState, emptyState, merge, textOf } from './merge.ts';
import { roles } from '../../contract/role.ts';

/** Used invitations and ended sessions are remembered for this long after they expire, because clocks may differ. */
export const rememberMs = 24 * 3600_000;

/** Withdrawn certificates count too: they are remembered, so that an old server cannot bring them back. */
export const readersMax = 1000;

const version = z.int().min(0);
const versioned = <T extends z.ZodType>(value: T) => z.object({ version, value });
const short = z.string().max(600);
const pem = z.string().max(64 * 1024);
const role = z.enum(roles);

/** What an operator enters about an OpenID Connect provider. */
export const Oidc: z.ZodType<OidcAccess> = z.object({
  issuer: z.url({ protocol: /^https?$/ }).max(500),
  clientId: z.string().min(1).max(500),
  clientSecret: z.string().max(2000),
  groupsClaim: z.string().min(1).max(200),
  roles: z
    .record(z.string().min(1).max(500), role)
    .refine((map) => Object.keys(map).length <= 200, 'at most 200 groups can have a role'),
});

/** Fields that a later version adds are ignored here, and come back from the servers that know them. */
export const StateSchema: z.ZodType<ConsoleState> = z.object({
  people: z
    .array(
      z.object({
        key: short,
        life: version,
        account: z
          .object({
            rights: versioned(z.object({ name: short, role })),
            password: versioned(z.string().max(1000).nullable()),
            sessions: versioned(version),
          })
          .nullable(),
      }),
    )
    .max(10_000),
  invitations: z
    .array(
      z.object({
        key: short,
        person: short,
        life: version,
        expiresWallMs: z.number(),
        isUsed: z.boolean(),
      }),
    )
    .max(10_000),
  certificate: versioned(z.object({ cert: pem, key: pem }).nullable()),
  oidc: versioned(Oidc.nullable()),
  // Older versions neither send nor store this list.
  readers: z
    .array(
      z.object({ key: short, name: short, issuedWallMs: z.number(), isWithdrawn: z.boolean() }),
    )
    .max(10_000)
    .default([]),
  logouts: z
    .array(z.object({ key: short, expiries: z.array(z.number()).max(1000), version }))
    .max(10_000)
    .optional(),
});

interface Stored {
  /** The id of the cluster. A server that joins another one must not bring its people there. */
  readonly cluster: string;
  readonly state: ConsoleState;
}

const StoredSchema: z.ZodType<Stored> = z.object({ cluster: z.string(), state: StateSchema });
const kind: StoreKind<Stored> = {
  kind: 'console',
  version: 1,
  parse: (content) => StoredSchema.parse(content),
};

export class ConsoleStore {
  readonly #file: DurableFile<Stored>;
  readonly #cluster: string;
  readonly #wallMs: () => number;
  readonly #listeners = new Set<() => void>();
  #state: ConsoleState;
  #text: string;
  /** False if the last change could not be written. The next exchange with another server tries again. */
  #isStored = true;
  /** Set if the file on the disk was damaged. The other servers send its content again. */
  readonly damage: HoldfastError | null;

  private constructor(
    file: DurableFile<Stored>,
    { cluster, state }: Stored,
    damage: HoldfastError | null,
    wallMs: () => number,
  ) {
    this.#file = file;
    this.#cluster = cluster;
    this.#wallMs = wallMs;
    this.#state = state;
    this.#text = textOf(state);
    this.damage = damage;
  }

  static async open(
    folder: string,
    cluster: string,
    wallMs: () => number = Date.now,
  ): Promise<ConsoleStore> {
    const { file, stored } = await DurableFile.open(join(folder, 'console.json'), kind);
    const state = stored.value?.cluster === cluster ? stored.value.state : emptyState;
    return new ConsoleStore(file, { cluster, state }, stored.damage, wallMs);
  }

  get state(): ConsoleState {
    return this.#state;
  }

  /** True on the servers of a cluster in which nobody has been invited yet, and no reader exists. */
  get isEmpty(): boolean {
    return this.#state === emptyState;
  }

  /** The same on all servers that remember the same. */
  get text(): string {
    return this.#text;
  }

  /** Calls `listener` after each change, until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Merges `news` into the state. Resolves when the result is durable. If it cannot be stored, the
   * change applies as long as this agent runs, and this rejects with HF-AGENT-100.
   */
  async take(news: Partial<ConsoleState>): Promise<void> {
    const merged = this.#withoutOld(merge(this.#state, { ...emptyState, ...news }));
    const text = textOf(merged);
    if (text === this.#text && this.#isStored) return;
    this.#state = merged;
    this.#text = text;
    const written = this.#file.write({ cluster: this.#cluster, state: merged });
    for (const listener of this.#listeners) listener();
    const outcome = await written;
    this.#isStored = outcome.ok;
    if (!outcome.ok) throw outcome.error;
  }

  #withoutOld(state: ConsoleState): ConsoleState {
    const sinceMs = this.#wallMs() - rememberMs;
    const invitations = state.invitations.filter(({ expiresWallMs }) => expiresWallMs > sinceMs);
    const logouts = (state.logouts ?? [])
      .map((entry) => ({ ...entry, expiries: entry.expiries.filter((ms) => ms > sinceMs) }))
      .filter(({ expiries }) => expiries.length > 0);
    return { ...state, invitations, logouts };
  }
}
