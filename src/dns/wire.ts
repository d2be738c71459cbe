/** Writes and reads DNS messages (RFC 1035), including updates (RFC 2136). Names have no final dot. */

export const recordType = { a: 1, cname: 5, soa: 6, txt: 16, aaaa: 28, tsig: 250 } as const;
/** In an update, `none` and `any` turn a record into a prerequisite or a deletion. */
export const recordClass = { internet: 1, none: 254, any: 255 } as const;
export const opcode = { query: 0, update: 5 } as const;
export const rcode = { ok: 0, noName: 3, existsSet: 7, noSet: 8 } as const;

export interface DnsRecord {
  readonly name: string;
  readonly type: number;
  readonly class: number;
  readonly ttl: number;
  readonly data: Buffer;
}

export interface Request {
  readonly opcode: number;
  /** The question, or the zone of an update. */
  readonly name: string;
  readonly type: number;
  readonly prerequisites: readonly DnsRecord[];
  readonly changes: readonly DnsRecord[];
}

export interface Reply {
  readonly id: number;
  readonly isReply: boolean;
  readonly isAuthoritative: boolean;
  readonly rcode: number;
  readonly answers: readonly DnsRecord[];
  /** The last additional record, where a signature belongs, with its offset in the message. */
  readonly last: { readonly record: DnsRecord; readonly at: number } | null;
}

/** Returns an unsigned number in network byte order. */
export function number(value: number, bytes: 2 | 4 | 6): Buffer {
  const buffer = Buffer.alloc(bytes);
  buffer.writeUIntBE(value, 0, bytes);
  return buffer;
}

/** Returns up to 255 characters with their length before them: a label, or a string of a TXT record. */
export function counted(text: string): Buffer {
  return Buffer.concat([Buffer.of(text.length), Buffer.from(text, 'latin1')]);
}

export function writeName(name: string): Buffer {
  return Buffer.concat([...name.split('.'), ''].map(counted));
}

export function writeRecord(record: DnsRecord): Buffer {
  return Buffer.concat([
    writeName(record.name),
    number(record.type, 2),
    number(record.class, 2),
    number(record.ttl, 4),
    number(record.data.length, 2),
    record.data,
  ]);
}

/** The request does not ask for recursion, because only the zone's own server counts. */
export function writeRequest(id: number, request: Request): Buffer {
  const { prerequisites, changes } = request;
  const header = [id, request.opcode << 11, 1, prerequisites.length, changes.length, 0];
  return Buffer.concat([
    ...header.map((field) => number(field, 2)),
    writeName(request.name),
    number(request.type, 2),
    number(recordClass.internet, 2),
    ...[...prerequisites, ...changes].map(writeRecord),
  ]);
}

/** A name has at most 127 labels, and each of them may be reached by a pointer. */
const stepsMax = 256;

/** Reads a message from its start to its end. Every method throws RangeError if the bytes are malformed. */
export class Reader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  take(length: number): Buffer {
    if (this.#at + length > this.#bytes.length) throw new RangeError('the message ends early');
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }

  number(bytes: 1 | 2 | 4 | 6): number {
    return this.take(bytes).readUIntBE(0, bytes);
  }

  /** Returns a name in lower case. */
  name(): string {
    const labels: string[] = [];
    let after: number | null = null;
    for (let step = 0; step < stepsMax; step++) {
      const length = this.number(1);
      if (length === 0) {
        this.#at = after ?? this.#at;
        return labels.join('.').toLowerCase();
      }
      if (length < 64) labels.push(this.take(length).toString('latin1'));
      else if (length >= 0xc0) {
        const target = ((length & 0x3f) << 8) | this.number(1);
        after ??= this.#at;
        this.#at = target;
      } else break;
    }
    throw new RangeError('a name is malformed');
  }

  record(): DnsRecord {
    const name = this.name();
    const [type, kind, ttl] = [this.number(2), this.number(2), this.number(4)];
    return { name, type, class: kind, ttl, data: this.take(this.number(2)) };
  }
}

/** Replies to our requests have a few records. The limit keeps a wrong one from occupying the agent. */
const recordsMax = 256;

/** Throws RangeError if the message is malformed. */
export function readReply(bytes: Buffer): Reply {
  const reader = new Reader(bytes);
  const next = (): number => reader.number(2);
  const [id, flags] = [next(), next()];
  const [questions, answers, authorities, additions] = [next(), next(), next(), next()];
  const count = answers + authorities + additions;
  if (questions + count > recordsMax) throw new RangeError('there are too many records');
  for (let question = 0; question < questions; question++) {
    reader.name();
    reader.take(4);
  }
  const records = Array.from({ length: count }, () => ({ at: reader.at, record: reader.record() }));
  if (!reader.isAtEnd) throw new RangeError('bytes follow the last record');
  return {
    id,
    isReply: (flags & 0x8000) !== 0,
    isAuthoritative: (flags & 0x0400) !== 0,
    rcode: flags & 0x000f,
    answers: records.slice(0, answers).map(({ record }) => record),
    last: additions > 0 ? (records.at(-1) ?? null) : null,
  };
}
