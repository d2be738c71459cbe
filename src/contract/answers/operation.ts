/**
 * Orders that take as long as the scripts of a module. A caller that sends `Prefer: respond-async` receives an
 * operation at once, and can follow it.
 */
import type { ErrorRecord } from '../../errors.ts';

/** An order that goes on without its caller. */
export interface Operation {
  readonly id: string;
  /** The server that carries it out. */
  readonly node: string;
  readonly module: string | null;
  /** The last part of the route, such as `start` or `swap`. */
  readonly verb: string;
  /** Who gave the order, or an empty string if this is unknown. */
  readonly by: string;
  readonly startedWallMs: number;
  /** Null while it is running. */
  readonly endedWallMs: number | null;
  readonly state: 'running' | 'done' | 'failed';
  /** Why it failed, or null. */
  readonly error: ErrorRecord | null;
  /** What the route would have answered. Null while it is running, if it failed, and in lists. */
  readonly result: unknown;
}

/** What an order would do if it were given now. */
export interface Preview {
  /** One or two sentences, such as "Clients wait about 2 s. No acknowledged write is lost." */
  readonly consequence: string;
  /**
   * `none`: it can be given at once. `confirm`: it interrupts the service or removes redundancy.
   * `name`: it discards data or stops the service, so the name of the module should be typed.
   */
  readonly danger: 'none' | 'confirm' | 'name';
  /** Why the order would be refused, or null. */
  readonly refusal: ErrorRecord | null;
}
