/** Signs requests and verifies their answers with a shared secret (TSIG, RFC 8945). */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { TsigKey } from './key.ts';
import {
  number,
  Reader,
  recordClass,
  recordType,
  type Reply,
  writeName,
  writeRecord,
} from './wire.ts';

/** By how many seconds the clocks may differ. RFC 8945 recommends this value. */
const fudgeS = 300;
/** The offset of the number of additional records in a message. */
const additionsAt = 10;

interface Stamp {
  readonly timeS: number;
  readonly fudgeS: number;
  readonly error: number;
  readonly other: Buffer;
}

const sized = (bytes: Buffer): Buffer => Buffer.concat([number(bytes.length, 2), bytes]);

function macOf(key: TsigKey, covered: readonly Buffer[], stamp: Stamp): Buffer {
  const variables = [
    writeName(key.name),
    number(recordClass.any, 2),
    number(0, 4),
    writeName(key.algorithm),
    number(stamp.timeS, 6),
    number(stamp.fudgeS, 2),
    number(stamp.error, 2),
    sized(stamp.other),
  ];
  return createHmac(key.hash, key.secret)
    .update(Buffer.concat([...covered, ...variables]))
    .digest();
}

/** Returns a copy of a message in which the number of additional records is changed. */
function recounted(message: Buffer, change: number): Buffer {
  const copy = Buffer.from(message);
  copy.writeUInt16BE(copy.readUInt16BE(additionsAt) + change, additionsAt);
  return copy;
}

/** Appends the signature to a request. The signature of the answer will cover `mac`. */
export function sign(
  request: Buffer,
  key: TsigKey,
  timeS: number,
): { readonly message: Buffer; readonly mac: Buffer } {
  const other = Buffer.alloc(0);
  const mac = macOf(key, [request], { timeS, fudgeS, error: 0, other });
  const data = Buffer.concat([
    writeName(key.algorithm),
    number(timeS, 6),
    number(fudgeS, 2),
    sized(mac),
    request.subarray(0, 2),
    number(0, 2),
    sized(other),
  ]);
  const record = { name: key.name, type: recordType.tsig, class: recordClass.any, ttl: 0, data };
  return { message: Buffer.concat([recounted(request, 1), writeRecord(record)]), mac };
}

/** `rejected`: the server does not accept our signature. `untrusted`: we do not accept its signature. */
export interface Flaw {
  readonly kind: 'rejected' | 'untrusted';
  readonly reason: string;
}

const rejections: Readonly<Record<number, string>> = {
  16: 'the secret differs (BADSIG)',
  17: 'it knows no key with this name and algorithm (BADKEY)',
  18: 'the clocks differ too much (BADTIME)',
};

/**
 * Returns null if the holder of the key has signed `message` as the answer to the request with this MAC. Throws
 * RangeError if the signature is malformed.
 */
export function flawOf(
  message: Buffer,
  { last }: Reply,
  key: TsigKey,
  requestMac: Buffer,
  nowS: number,
): Flaw | null {
  const untrusted = (reason: string): Flaw => ({ kind: 'untrusted', reason });
  if (last?.record.type !== recordType.tsig) return untrusted('it is not signed');
  const reader = new Reader(last.record.data);
  const algorithm = reader.name();
  const times = { timeS: reader.number(6), fudgeS: reader.number(2) };
  const mac = reader.take(reader.number(2));
  const originalId = reader.number(2);
  const stamp = { ...times, error: reader.number(2), other: reader.take(reader.number(2)) };
  // A server cannot sign with a key that it does not have. Believing such a refusal leads only to another attempt.
  if (stamp.error !== 0) {
    return { kind: 'rejected', reason: rejections[stamp.error] ?? `TSIG error ${stamp.error}` };
  }
  if (last.record.name !== key.name || algorithm !== key.algorithm) {
    return untrusted('it is signed with another key');
  }
  const unsigned = recounted(message.subarray(0, last.at), -1);
  unsigned.writeUInt16BE(originalId, 0);
  const expected = macOf(key, [sized(requestMac), unsigned], stamp);
  if (mac.length !== expected.length || !timingSafeEqual(mac, expected)) {
    return untrusted('its signature is wrong');
  }
  return Math.abs(nowS - stamp.timeS) > stamp.fudgeS
    ? untrusted('its signature has expired')
    : null;
}
