/** Finds BGP sessions whose BFD never comes up. The daemons keep those established. */
import { HoldfastError } from '../../errors.ts';
import { familyOf, type Session } from './session.ts';

/** BFD may start only after BGP, and sends one packet a second until it is up. */
const graceMs = 10_000;

export class BfdWatch {
  #downSinceMs = new Map<string, number>();
  #overdue: readonly Session[] = [];

  see(sessions: readonly Session[], nowMs: number): void {
    const lacking = sessions.filter(({ down, isBfdDown }) => down === null && isBfdDown);
    const sinceMs = (name: string) => this.#downSinceMs.get(name) ?? nowMs;
    this.#downSinceMs = new Map(lacking.map(({ name }) => [name, sinceMs(name)]));
    this.#overdue = lacking.filter(({ name }) => nowMs - sinceMs(name) >= graceMs);
  }

  fault(addrs: readonly string[]): HoldfastError | null {
    const families = addrs.map(familyOf);
    const names = this.#overdue.flatMap(({ name, family }) =>
      families.includes(family) ? name : [],
    );
    if (names.length === 0) return null;
    return new HoldfastError('HF-ROUTE-013', { sessions: [...new Set(names)].join(', ') });
  }
}
