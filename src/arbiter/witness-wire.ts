/**
 * The questions to the witness and its answers, in the format of native/witness/protocol.h: little-endian, and each
 * of a fixed size. Only an order and its answer may have a body.
 */
import type { ArbiterAnswer, ArbiterRecord } from '../core/mirror/types.ts';
import { agree, tooFarApart, type Versions } from '../system/protocol-versions.ts';
import type { RegisterQuestion } from './record.ts';
import { parseAnswer } from './record.ts';

const versions: Versions = [1, 2];
export const ordersSinceVersion = 2;
const bodySizeMax = 65_536;
const questionMagic = 0x31574648;
const answerMagic = 0x31614648;
export const questionSize = 112;
export const answerSize = 160;
const moduleSize = 32;

/** Offsets in Question. */
const at = {
  id: 4,
  ask: 8,
  hasFrom: 9,
  moduleSize: 10,
  bodySize: 13,
  module: 16,
  from: 48,
  to: 80,
} as const;
/** Offsets in Answer. */
const of = {
  id: 4,
  unlisted: 13,
  bodySize: 14,
  outcome: 8,
  hasRecord: 9,
  textSize: 10,
  record: 16,
  text: 48,
} as const;

/** Offsets in both. */
const both = { version: 11, highest: 12 } as const;

const asks = { read: 1, swap: 2 } as const;
const orders = { storeMembers: 3, prepareKey: 4, installCertificate: 5 } as const;
export type Order = keyof typeof orders;
const outcomes = [null, 'record', 'won', 'lost', 'unknown', 'unreachable'] as const;

/** Encodes a question that whyNotAsked has accepted. */
export function encodeQuestion(id: number, question: RegisterQuestion): Buffer {
  const bytes = Buffer.alloc(questionSize);
  bytes.writeUInt32LE(questionMagic, 0);
  bytes.writeUInt32LE(id, at.id);
  bytes.writeUInt8(asks[question.kind], at.ask);
  bytes.writeUInt8(bytes.write(question.module, at.module, moduleSize, 'latin1'), at.moduleSize);
  bytes.writeUInt8(versions[0], both.version);
  bytes.writeUInt8(versions[1], both.highest);
  if (question.kind === 'read') return bytes;
  if (question.from !== null) {
    bytes.writeUInt8(1, at.hasFrom);
    writeRecord(bytes, at.from, question.from);
  }
  writeRecord(bytes, at.to, question.to);
  return bytes;
}

/** Throws if the bytes are not an answer. */
export function decodeAnswer(bytes: Buffer): {
  readonly id: number;
  readonly answer: ArbiterAnswer;
} {
  if (bytes.readUInt32LE(0) !== answerMagic) throw new Error('this is not the answer of a witness');
  const version = Math.max(bytes.readUInt8(both.version), 1);
  if (agree(versions, [version, version]) === null) {
    const theirs = [version, Math.max(bytes.readUInt8(both.highest), version)] as const;
    throw tooFarApart('the witness', 'requests', versions, theirs);
  }
  const id = bytes.readUInt32LE(of.id);
  const outcome = outcomes[bytes.readUInt8(of.outcome)] ?? null;
  const record = bytes.readUInt8(of.hasRecord) === 1 ? readRecord(bytes, of.record) : null;
  const textSize = Math.min(bytes.readUInt8(of.textSize), answerSize - of.text);
  const why = bytes.toString('utf8', of.text, of.text + textSize);
  if (outcome === null) throw new Error('the witness answered with an unknown outcome');
  if (outcome === 'won') return { id, answer: { outcome } };
  if (outcome === 'record' || outcome === 'lost') {
    const answer = parseAnswer({ outcome, record });
    return { id, answer: answer.outcome === 'record' && why !== '' ? { ...answer, why } : answer };
  }
  return { id, answer: { outcome, why } };
}

export function encodeOrder(order: Order, text: string): Buffer {
  const body = Buffer.from(text);
  if (body.length > bodySizeMax) throw new Error('a witness accepts at most 64 KiB');
  const head = encodeQuestion(0, { kind: 'read', module: '' });
  head.writeUInt8(orders[order], at.ask);
  head.writeUInt8(ordersSinceVersion, both.version);
  head.writeUIntLE(body.length, at.bodySize, 3);
  return Buffer.concat([head, body]);
}

/** An answer, with the fields that matter for orders. */
export interface Reply {
  readonly answer: ArbiterAnswer;
  readonly highest: number;
  readonly isUnlisted: boolean;
  readonly body: string;
}

/** Returns null if more bytes are needed. Throws if they are not an answer. */
export function decodeReply(bytes: Buffer): Reply | null {
  if (bytes.length < answerSize) return null;
  const { answer } = decodeAnswer(bytes);
  const end = answerSize + bytes.readUInt16LE(of.bodySize);
  if (bytes.length < end) return null;
  return {
    answer,
    highest: bytes.readUInt8(both.highest),
    isUnlisted: bytes.readUInt8(of.unlisted) === 1,
    body: bytes.toString('utf8', answerSize, end),
  };
}

function writeRecord(bytes: Buffer, start: number, record: ArbiterRecord): void {
  const mask = record.inSync.reduce((sum, node) => sum | (1n << BigInt(node)), 0n);
  bytes.writeBigUInt64LE(BigInt(record.incarnation), start);
  bytes.writeBigUInt64LE(BigInt(record.epoch), start + 8);
  bytes.writeBigUInt64LE(mask, start + 16);
  bytes.writeUInt32LE(record.leaseMs, start + 24);
  bytes.writeUInt8(record.primary, start + 28);
}

/** Reads the record at an offset, without checking it. */
export function readRecord(bytes: Buffer, start: number): ArbiterRecord {
  const mask = bytes.readBigUInt64LE(start + 16);
  return {
    incarnation: Number(bytes.readBigUInt64LE(start)),
    epoch: Number(bytes.readBigUInt64LE(start + 8)),
    primary: bytes.readUInt8(start + 28),
    inSync: Array.from({ length: 64 }, (_, node) => node).filter(
      (node) => ((mask >> BigInt(node)) & 1n) === 1n,
    ),
    leaseMs: bytes.readUInt32LE(start + 24),
  };
}
