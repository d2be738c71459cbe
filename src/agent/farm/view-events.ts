/**
 * Adds to the journal what the views of a farm mean for clients: the names of the members, and when this server began
 * to answer the clients of servers that were lost.
 */
import { nodesOf } from '../../core/farm/bits.ts';

type Data = Readonly<Record<string, unknown>>;

export class FarmNews {
  readonly #nameOf: (node: number) => string;
  #members: readonly string[] = [];
  #lost: readonly string[] = [];

  constructor(nameOf: (node: number) => string) {
    this.#nameOf = nameOf;
  }

  /** Call this when the farm continues with a view that the journal has recorded before. */
  resume(members: bigint): void {
    this.#members = nodesOf(members).map(this.#nameOf);
  }

  /** Returns the data of a record in a form that JSON can express, and remembers the members of a view. */
  told(data: Data): Data {
    const { members } = data;
    if (typeof members !== 'bigint') return data;
    const names = nodesOf(members).map(this.#nameOf);
    this.#lost = [...this.#lost, ...this.#members].filter((name) => !names.includes(name));
    this.#members = names;
    return { ...data, event: 'view', members: names };
  }

  /**
   * Call this when the filter enforces a table with which this server owns `gained` more buckets. Returns the lost
   * servers whose clients it answers from now on. A server that leaves in order has no clients any more. If
   * the table is not complete, a later view may still give this server the buckets that have no owner.
   */
  tookOver(gained: number, isComplete: boolean): readonly string[] {
    const lost = this.#lost;
    if (gained > 0 || isComplete) this.#lost = [];
    return gained > 0 ? lost : [];
  }
}
