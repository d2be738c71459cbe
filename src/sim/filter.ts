/** Model of what the kernel enforces. It survives the agent and the heartbeat thread, but not the server. */
import { bucketCount, type CompiledTable, tableFlag } from '../core/farm/machine.ts';
import { lasting, type StandbyMap } from './standby.ts';

export class SimFilter implements StandbyMap {
  tables: readonly CompiledTable[] = [];
  leaseEndMs = 0;
  promise: StandbyMap['promise'] = null;
  takeover: StandbyMap['takeover'] = null;
  /** For each group, the buckets that the tables own, as 32-bit words. */
  #own: readonly Uint32Array[];
  /** The same with the standby map applied, and the state of the map for which it was calculated. */
  #applied: { readonly key: string; readonly own: readonly Uint32Array[] } | null = null;
  /** The buckets that the tables mark as about to be handed over to this node. */
  coming: readonly { readonly group: number; readonly bucket: number }[] = [];
  readonly #nowMs: () => number;

  constructor(groups: number, nowMs: () => number) {
    this.#own = Array.from({ length: groups }, () => new Uint32Array(bucketCount / 32));
    this.#nowMs = nowMs;
  }

  install(tables: readonly CompiledTable[]): void {
    this.tables = tables;
    this.#own = tables.map(({ flags }) => ownedIn(flags));
    this.#applied = null;
    this.coming = tables.flatMap(({ flags }, group) => comingIn(flags, group));
  }

  /** Returns a text that changes when the standby map has another effect, and is empty if it has none. */
  get standbyKey(): string {
    if (this.promise === null && this.takeover === null) return '';
    const promise = lasting(this.promise, this.#nowMs());
    const takeover = lasting(this.takeover, this.#nowMs());
    if (promise === null && takeover === null) return '';
    return `${promise?.tag} ${takeover?.tag} ${takeover?.lost}`;
  }

  /** Returns, for each group, the buckets in which new clients are accepted at present. */
  get own(): readonly Uint32Array[] {
    const key = this.standbyKey;
    if (key === '') return this.#own;
    if (this.#applied?.key !== key) {
      this.#applied = { key, own: this.#own.map((_map, group) => this.#accepted(group)) };
    }
    return this.#applied.own;
  }

  /** Returns in how many buckets of a group new clients are accepted at present. */
  countOwn(group: number): number {
    let count = 0;
    for (const word of this.own[group] ?? []) {
      for (let rest = word | 0; rest !== 0; rest &= rest - 1) count++;
    }
    return count;
  }

  /** Returns the flags of a bucket at present, like native/filter/farm_standby.bpf.h. */
  flagsOf(group: number, bucket: number): number {
    const table = this.tables[group];
    const flags = table?.flags[bucket] ?? 0;
    if (table === undefined || (flags & (tableFlag.heir | tableFlag.bound)) === 0) return flags;
    if ((flags & tableFlag.heir) !== 0) {
      const takeover = lasting(this.takeover, this.#nowMs());
      const inherits = takeover?.tag === table.view && takeover.lost === table.owner[bucket];
      return inherits ? tableFlag.own | tableFlag.heir : 0;
    }
    const tag = lasting(this.promise, this.#nowMs())?.tag ?? table.view;
    const isKept = (flags & tableFlag.kept) !== 0 && tag === table.pledged;
    return tag === table.view || isKept ? flags : 0;
  }

  #accepted(group: number): Uint32Array {
    const flags = new Uint8Array(bucketCount);
    for (let b = 0; b < bucketCount; b++) flags[b] = this.flagsOf(group, b);
    return ownedIn(flags);
  }
}

function ownedIn(flags: Uint8Array): Uint32Array {
  const { own } = tableFlag;
  const map = new Uint32Array(bucketCount / 32);
  for (let i = 0; i < map.length; i++) {
    let word = 0;
    for (let bit = 0; bit < 32; bit++) {
      word |= Number(((flags[i * 32 + bit] as number) & own) !== 0) << bit;
    }
    map[i] = word;
  }
  return map;
}

function comingIn(flags: Uint8Array, group: number): { group: number; bucket: number }[] {
  const { own, quiet } = tableFlag;
  const found = [];
  for (let bucket = 0; bucket < flags.length; bucket++) {
    if (((flags[bucket] as number) & (own | quiet)) === quiet) found.push({ group, bucket });
  }
  return found;
}
