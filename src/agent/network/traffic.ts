/** Remembers when client packets reached each virtual IP (core/network/idle-address.ts), in memory and in `traffic.json`. */
import * as z from 'zod';
import {
  type Mark,
  marks,
  merged,
  noted,
  noTraffic,
  slotsKept,
  type Traffic,
  until,
} from '../../core/network/idle-address.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';

/** When client packets reached a virtual IP of a module. */
export interface AddressTraffic extends Traffic {
  readonly module: string;
  readonly addr: string;
}

/** Each address takes 10 KB. Further ones are not watched. */
const addressesMax = 256;

export const trafficSchema: z.ZodType<readonly AddressTraffic[]> = z
  .array(
    z.object({
      module: z.string().max(64),
      addr: z.string().max(64),
      slot: z.int().min(0),
      marks: z
        .string()
        .max(slotsKept)
        .regex(/^[012]*$/),
    }),
  )
  .max(addressesMax);

const kind: StoreKind<readonly AddressTraffic[]> = {
  kind: 'traffic',
  version: 1,
  parse: (content) => trafficSchema.parse(content),
};

export const addressKey = (module: string, addr: string): string => `${module} ${addr}`;

export class TrafficBook {
  readonly #path: string;
  readonly #entries = new Map<string, AddressTraffic>();
  #file: DurableFile<readonly AddressTraffic[]> | null = null;
  #isChanged = false;

  constructor(path: string) {
    this.#path = path;
  }

  /** Reads what an earlier agent has stored. If the file is damaged, learning begins again. */
  async open(): Promise<void> {
    const { file, stored } = await DurableFile.open(this.#path, kind);
    this.#file = file;
    for (const one of stored.value ?? []) this.#entries.set(addressKey(one.module, one.addr), one);
  }

  of(module: string, addr: string): Traffic {
    return this.#entries.get(addressKey(module, addr)) ?? noTraffic;
  }

  /** Returns the last `slots` marks of each address. */
  list(slots: number): readonly AddressTraffic[] {
    return [...this.#entries.values()].map((one) => ({ ...one, marks: one.marks.slice(-slots) }));
  }

  /** Adds what this server has seen. */
  note(module: string, addr: string, slot: number, mark: Mark): void {
    this.#put(module, addr, noted(this.of(module, addr), slot, mark));
  }

  /** Adds what another server knows. */
  learn(other: AddressTraffic, slot: number): void {
    const { module, addr } = other;
    this.#put(module, addr, merged(this.of(module, addr), other, slot));
  }

  /** Forgets the modules that were uninstalled, and the addresses that have not been served for five weeks. */
  tidy(modules: ReadonlySet<string>, slot: number): void {
    for (const [key, one] of this.#entries) {
      const known = until(one, Math.max(slot, one.slot)).marks;
      const isServed = known.includes(marks.quiet) || known.includes(marks.busy);
      if (isServed && modules.has(one.module)) continue;
      this.#entries.delete(key);
      this.#isChanged = true;
    }
  }

  /** Stores the changes. If that fails, the next call tries again. */
  async save(): Promise<void> {
    if (!this.#isChanged || this.#file === null) return;
    this.#isChanged = false;
    const { ok } = await this.#file.write([...this.#entries.values()]);
    if (!ok) this.#isChanged = true;
  }

  #put(module: string, addr: string, traffic: Traffic): void {
    const key = addressKey(module, addr);
    const former = this.#entries.get(key);
    if (former === traffic || (former === undefined && this.#entries.size >= addressesMax)) return;
    this.#entries.set(key, { module, addr, slot: traffic.slot, marks: traffic.marks });
    this.#isChanged = true;
  }
}
