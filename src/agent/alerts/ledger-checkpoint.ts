/**
 * Keeps the ledger and the cursors in step with the event journal, and across restarts of the agent. A checkpoint
 * holds both as they were at one record; the records after it are read again.
 */
import { join } from 'node:path';
import * as z from 'zod';
import { Memory } from '../../alerts/forms.ts';
import { Ledger } from '../../alerts/ledger.ts';
import type { Outbox } from '../../alerts/outbox.ts';
import type { HoldfastError } from '../../errors.ts';
import type { EventRecord } from '../../contract/agent.ts';
import type { Journal } from '../journal/journal.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { envelopeIn, follow, type Surroundings } from './records.ts';

const Checkpoint = z.object({
  seq: z.int(),
  memory: Memory,
  cursors: z.array(z.tuple([z.string(), z.int()])),
});
type Checkpoint = z.infer<typeof Checkpoint>;

const stored: StoreKind<Checkpoint> = {
  kind: 'alerts',
  version: 1,
  parse: (content) => Checkpoint.parse(content),
};

export interface CheckpointPorts {
  readonly state: string;
  readonly journal: Journal;
  readonly outbox: Outbox;
  readonly around: Surroundings;
  onTrouble(error: HoldfastError | null): void;
  /** The journal has overwritten records that a channel had not dealt with. */
  onGap(channel: string, records: number): void;
}

/** A new agent finds this many records in memory, and need not read the disk. */
const checkpointRecords = 1000;
const allRecords = 100_000;

export class LedgerCheckpoint {
  readonly ledger: Ledger;
  readonly #ports: CheckpointPorts;
  readonly #file: DurableFile<Checkpoint>;
  /** The newest record that the ledger and the outbox know, and that of the last checkpoint. */
  #seq: number;
  #savedSeq: number;
  #saving: Promise<void> | null = null;
  #isDirty = false;
  #isClosed = false;

  private constructor(
    ports: CheckpointPorts,
    file: DurableFile<Checkpoint>,
    found: Checkpoint | null,
  ) {
    this.#ports = ports;
    this.#file = file;
    this.ledger = new Ledger(found?.memory);
    // A journal that was deleted, or restored from a backup, uses its numbers again.
    this.#seq = Math.min(found?.seq ?? Number.POSITIVE_INFINITY, ports.journal.formerSeq);
    this.#savedSeq = this.#seq;
  }

  static async open(ports: CheckpointPorts): Promise<LedgerCheckpoint> {
    const { file, stored: found } = await DurableFile.open(
      join(ports.state, 'alerts.json'),
      stored,
    );
    const book = new LedgerCheckpoint(ports, file, found.value);
    await book.#catchUp(found.value?.cursors ?? []);
    if (found.value?.seq !== book.#savedSeq) book.save();
    return book;
  }

  /** Writes a checkpoint soon. */
  save(): void {
    this.#isDirty = true;
    this.#saving ??= this.#write();
  }

  /** Resolves when the checkpoints that were asked for have been written. */
  async saved(): Promise<void> {
    await this.#saving;
  }

  /** Writes no more checkpoints. */
  close(): void {
    this.#isClosed = true;
  }

  async #catchUp(saved: Checkpoint['cursors']): Promise<void> {
    const { journal, outbox } = this.#ports;
    const cursors = new Map(saved.map(([name, seq]) => [name, Math.min(seq, this.#seq)]));
    let read = Math.min(this.#seq, ...cursors.values());
    const gaps = new Map<string, number>();
    const take = (record: EventRecord): void => {
      for (const [name, cursor] of cursors) {
        const missing = record.seq - 1 - Math.max(read, cursor);
        if (missing > 0) gaps.set(name, (gaps.get(name) ?? 0) + missing);
      }
      read = record.seq;
      const envelope = envelopeIn(record);
      if (envelope !== null) outbox.add(record.seq, envelope, cursors);
      if (record.seq > this.#seq) this.#follow(record);
    };
    for await (const records of journal.older(read)) records.forEach(take);
    journal.query({ after: read, limit: allRecords, module: null }).forEach(take);
    journal.onEvent((record) => {
      this.#follow(record);
      const envelope = envelopeIn(record);
      if (envelope !== null) outbox.add(record.seq, envelope);
      if (this.#seq - this.#savedSeq >= checkpointRecords) this.save();
    });
    for (const [name, records] of gaps) this.#ports.onGap(name, records);
    if (gaps.size > 0) this.save();
  }

  #follow(record: EventRecord): void {
    this.#seq = Math.max(this.#seq, record.seq);
    if (record.kind === 'alert') follow(this.ledger, record, this.#ports.around);
  }

  async #write(): Promise<void> {
    const { journal, outbox } = this.#ports;
    // Whoever has asked for it may be in the middle of a record.
    await Promise.resolve();
    while (this.#isDirty && !this.#isClosed) {
      this.#isDirty = false;
      const seq = this.#seq;
      const checkpoint = { seq, memory: this.ledger.memory(), cursors: outbox.cursors(seq) };
      this.#savedSeq = seq;
      // A checkpoint must not refer to records that a loss of power could take back.
      if (!(await journal.flush())) continue;
      const outcome = await this.#file.write(checkpoint);
      this.#ports.onTrouble(outcome.ok ? null : outcome.error);
    }
    this.#saving = null;
  }
}
