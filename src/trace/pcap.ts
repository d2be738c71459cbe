/** Keeps the frames of a server, and merges those of all servers into a pcapng file. */
import type { CapturedFrame } from '../native/capture.ts';

const headerBytes = 16;
/** The frames pass through the agent, which must not be busy with them for long. */
const recordBytesMax = 2 * 1024 * 1024;

function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(4 * values.length);
  for (const [at, value] of values.entries()) bytes.writeUInt32LE(value, 4 * at);
  return bytes;
}

/** The first frames of a capture, as little-endian records of the pcap format. */
export class FrameRecords {
  unsaved = 0;
  readonly #records = Buffer.alloc(recordBytesMax);
  #size = 0;

  add({ wallUs, length, bytes }: CapturedFrame): void {
    if (this.unsaved > 0 || this.#size + headerBytes + bytes.length > recordBytesMax) {
      this.unsaved++;
      return;
    }
    const header = words(Math.floor(wallUs / 1e6), wallUs % 1e6, bytes.length, length);
    for (const part of [header, bytes]) this.#size += part.copy(this.#records, this.#size);
  }

  base64(): string {
    return this.#records.toString('base64', 0, this.#size);
  }
}

function* framesOf(base64: string): Generator<CapturedFrame> {
  for (let rest = Buffer.from(base64, 'base64'); rest.length >= headerBytes;) {
    const end = headerBytes + rest.readUInt32LE(8);
    const wallUs = rest.readUInt32LE(0) * 1e6 + rest.readUInt32LE(4);
    yield { wallUs, length: rest.readUInt32LE(12), bytes: rest.subarray(headerBytes, end) };
    rest = rest.subarray(end);
  }
}

const blockTypes = { section: 0x0a0d0d0a, interface: 1, packet: 6 } as const;
const padded = (bytes: Buffer): Buffer => Buffer.concat([bytes], (bytes.length + 3) & ~3);

function block(type: number, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts.map(padded));
  return Buffer.concat([words(type, body.length + 12), body, words(body.length + 12)]);
}

function interfaceBlock(name: string): Buffer {
  const [ethernet, snapshotBytes, nameOption, lastOption] = [1, 65_535, 2, 0];
  const text = Buffer.from(name);
  const head = words(ethernet, snapshotBytes, nameOption | (text.length << 16));
  return block(blockTypes.interface, head, text, words(lastOption));
}

/** Returns a file with one interface for each source, and all frames in the order of their times. */
export function pcapng(
  sources: readonly { readonly name: string; readonly frames: string }[],
): Buffer {
  const [byteOrder, version, unknownLength] = [0x1a2b3c4d, 1, 0xffffffff];
  const packets = sources
    .flatMap(({ frames }, source) => Array.from(framesOf(frames), (one) => ({ ...one, source })))
    .sort((a, b) => a.wallUs - b.wallUs)
    .map(({ source, wallUs, length, bytes }) => {
      const time = [Math.floor(wallUs / 2 ** 32), wallUs % 2 ** 32];
      return block(blockTypes.packet, words(source, ...time, bytes.length, length), bytes);
    });
  return Buffer.concat([
    block(blockTypes.section, words(byteOrder, version, unknownLength, unknownLength)),
    ...sources.map(({ name }) => interfaceBlock(name)),
    ...packets,
  ]);
}
