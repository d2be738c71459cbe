/** What Holdfast asks of whoever moves addresses: a provider's API, or a module's script. */
import type { Purpose } from './budget.ts';

export interface Mover {
  /** What alerts call a move, as the subject of a sentence. */
  readonly subject: string;
  /** Makes the addresses lead to this server. It can be repeated, and sends nothing after an abort. */
  move(signal: AbortSignal): Promise<void>;
  /** Says where an address leads instead, or returns null. Rejects if that is unknown. */
  check?(signal: AbortSignal, purpose?: Purpose): Promise<string | null>;
  /** Rejects if a move to this server would fail. It moves nothing. */
  validate?(signal: AbortSignal): Promise<void>;
  /** Lets the next validation repeat what it otherwise asks only rarely. */
  doubt?(): void;
}

/** A virtual IP, and the device of this server at which its packets should arrive. */
export interface Target {
  readonly addr: string;
  readonly device: string;
  readonly mac: string;
  /** The addresses of the device, without any virtual IP. */
  readonly own: readonly string[];
}

export interface CloudOptions {
  readonly targets: () => readonly Target[];
  /** The configured id of this server. Without it, the server is looked up. */
  readonly id: string | undefined;
}

/** Tries each item, so that a broken one does not hold up the others. Throws the first error. */
export async function tryEach<T>(items: readonly T[], work: (item: T) => Promise<unknown>) {
  const errors: unknown[] = [];
  for (const item of items) await work(item).catch((error: unknown) => errors.push(error));
  if (errors.length > 0) throw errors[0];
}
