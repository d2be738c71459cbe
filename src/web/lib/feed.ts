/**
 * Records of several servers as one list, newest first. The servers return their newest records, so each of them
 * has been read back to another moment. The list ends where the first server could have more, and `older` reads on.
 */
import { computed, type ReadonlySignal, signal } from '@preact/signals';

export interface Entry {
  /** Increases with each record of a server. */
  readonly seq: number;
  readonly wallMs: number;
  readonly node: string;
}

/** Returns the newest `limit` records of a server with a number above `after`, oldest first. */
export type Read<R> = (node: string, after: number, limit: number) => Promise<readonly R[]>;

interface Part<R> {
  readonly records: readonly R[];
  /** The number of the newest record that has been read, whether it is shown or not. */
  readonly last: number;
  readonly limit: number;
  /** True if the server has no older records. */
  readonly isWhole: boolean;
  readonly error: unknown;
}

/** More than this in one answer is refused. */
const most = 1000;
const nothing = { records: [], last: 0, isWhole: true, error: null } as const;

export class Feed<R extends Entry> {
  readonly #read: Read<R>;
  readonly #firstLimit: number;
  readonly #parts = signal<ReadonlyMap<string, Part<R>>>(new Map());
  readonly #fresh = signal<readonly R[]>([]);
  /** The moment before which records of at least one server are missing. */
  readonly #sinceMs = computed(() =>
    Math.max(
      0,
      ...[...this.#parts.value.values()].map(({ isWhole, records: [oldest] }) =>
        isWhole || oldest === undefined ? 0 : oldest.wallMs,
      ),
    ),
  );
  readonly list: ReadonlySignal<readonly R[]> = computed(() =>
    [...this.#parts.value.values()]
      .flatMap(({ records }) => records)
      .filter(({ wallMs }) => wallMs >= this.#sinceMs.value)
      .sort((a, b) => b.wallMs - a.wallMs || b.seq - a.seq),
  );
  /** How many new records have arrived that `admit` has not let into the list yet. */
  readonly waiting = computed(() => this.#fresh.value.length);
  /** True until each server has answered or failed. */
  readonly isEmpty = computed(() => this.#parts.value.size === 0);
  readonly hasOlder = computed(() =>
    [...this.#parts.value.values()].some(({ isWhole, limit }) => !isWhole && limit < most),
  );
  /** The servers that have older records than they can return. */
  readonly cutOff = computed(() =>
    [...this.#parts.value]
      .filter(([, { isWhole, limit, error }]) => !isWhole && limit >= most && error === null)
      .map(([node]) => node),
  );
  readonly errors = computed(
    () => new Map([...this.#parts.value].map(([node, { error }]) => [node, error])),
  );

  constructor(read: Read<R>, firstLimit = 100) {
    this.#read = read;
    this.#firstLimit = firstLimit;
  }

  /** Asks the servers for what is new. Never rejects. */
  async refresh(nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.#ask(node)));
  }

  /** Lets the records that have arrived in the meantime into the list. */
  admit(): void {
    if (this.#fresh.value.length === 0) return;
    const fresh = this.#fresh.value;
    this.#fresh.value = [];
    this.#parts.value = new Map(
      [...this.#parts.value].map(([node, part]) => {
        // A page that stays open for weeks must not keep everything.
        const all = [...part.records, ...fresh.filter((one) => one.node === node)];
        const isWhole = part.isWhole && all.length <= most;
        return [node, { ...part, records: all.slice(-most), isWhole }];
      }),
    );
  }

  /** Reads further back. Never rejects. */
  async older(): Promise<void> {
    const short = [...this.#parts.value].filter(
      ([, { isWhole, limit }]) => !isWhole && limit < most,
    );
    await Promise.all(
      short.map(async ([node, { limit: former, records: known }]) => {
        const limit = Math.min(most, Math.max(former, known.length) * 4);
        const all = await this.#read(node, 0, limit).catch(() => null);
        const part = this.#parts.value.get(node);
        if (all === null || part === undefined) return;
        // What is newer has to wait until it is admitted.
        const shown = part.records.at(-1)?.seq ?? 0;
        const records = all.filter(({ seq }) => seq <= shown);
        this.#set(node, { ...part, records, limit, isWhole: all.length < limit });
      }),
    );
  }

  async #ask(node: string): Promise<void> {
    const asked = this.#parts.value.get(node);
    const isFirst = asked === undefined || asked.last === 0;
    const limit = isFirst ? this.#firstLimit : most;
    try {
      const records = await this.#read(node, asked?.last ?? 0, limit);
      // The list may have changed while the server was asked.
      const part = this.#parts.value.get(node);
      const last = records.at(-1)?.seq ?? part?.last ?? 0;
      // After a long pause, there can be a gap between the known records and these.
      if (records.length === 0 && part?.error === null) return;
      if (part === undefined || isFirst || records.length === limit) {
        this.#fresh.value = this.#fresh.value.filter((record) => record.node !== node);
        const isWhole = records.length < limit;
        this.#set(node, { records, last, limit, isWhole, error: null });
        return;
      }
      if (records.length > 0) this.#fresh.value = [...this.#fresh.value, ...records];
      if (records.length > 0 || part.error !== null)
        this.#set(node, { ...part, last, error: null });
    } catch (error) {
      const part = this.#parts.value.get(node);
      this.#set(node, { ...nothing, limit: this.#firstLimit, ...part, error });
    }
  }

  #set(node: string, part: Part<R>): void {
    this.#parts.value = new Map(this.#parts.value).set(node, part);
  }
}
