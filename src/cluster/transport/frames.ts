/**
 * The frames of calls between nodes: a big-endian u32 length, followed by that many bytes of JSON. The JSON is
 * an array [kind, ...]. The kinds are 'm' for a message, 'p' for a ping with the cluster signature of the
 * sender, 'q' for the answer to a ping, and 'x' for the refusal of a caller that is not in cluster.xml. In an
 * 'x', `admits` tells whether the server that writes the file has refused the call. The connection ends after an
 * 'x'. If the version of the caller does not know 'x', the connection ends without it.
 */

import { decodeJson, encodeJson } from '../../system/codec.ts';

/** Maximum length of a frame's JSON. A view with all its tables has about 100 KiB. */
export const maxFrameBytes = 1024 * 1024;
const headerBytes = 4;

/** Converts messages to JSON text and back. `decode` throws if the text is not valid. */
export interface Codec {
  encode(message: unknown): string;
  decode(text: string): unknown;
}

/** JSON with bigint and bytes, as the host uses it. */
export const hostCodec: Codec = { encode: encodeJson, decode: decodeJson };

export type Frame =
  | { readonly kind: 'm'; readonly message: unknown }
  | { readonly kind: 'p'; readonly signature: string }
  | { readonly kind: 'q'; readonly signature: string }
  | { readonly kind: 'x'; readonly admits: boolean };

/** Returns a frame as bytes, or null if it would exceed maxFrameBytes. */
export function encodeFrame(frame: Frame, codec: Codec): Buffer | null {
  const text =
    frame.kind === 'm'
      ? `["m",${codec.encode(frame.message)}]`
      : JSON.stringify([frame.kind, frame.kind === 'x' ? frame.admits : frame.signature]);
  const length = Buffer.byteLength(text);
  if (length > maxFrameBytes) return null;
  const bytes = Buffer.allocUnsafe(headerBytes + length);
  bytes.writeUInt32BE(length, 0);
  bytes.write(text, headerBytes, 'utf8');
  return bytes;
}

/** Reads the JSON of a frame. Throws on anything that encodeFrame does not produce. */
export function decodeFrame(text: string, codec: Codec): Frame {
  if (text.startsWith('["m",') && text.endsWith(']')) {
    return { kind: 'm', message: codec.decode(text.slice(5, -1)) };
  }
  const parsed: unknown = JSON.parse(text);
  if (Array.isArray(parsed) && parsed.length === 2) {
    const [kind, signature] = parsed as [unknown, unknown];
    if ((kind === 'p' || kind === 'q') && typeof signature === 'string' && signature.length <= 64) {
      return { kind, signature };
    }
    if (kind === 'x' && typeof signature === 'boolean') return { kind, admits: signature };
  }
  throw new TypeError('no frame of this protocol');
}

/** Splits a byte stream into frames. Holds one incomplete frame at most. */
export class FrameReader {
  #chunks: Buffer[] = [];
  #held = 0;
  /** Length of the current frame, or -1 until its header is complete. */
  #length = -1;
  readonly #utf8 = new TextDecoder('utf-8', { fatal: true });

  /** True if a frame has begun but is not complete. */
  get partial(): boolean {
    return this.#held > 0;
  }

  /**
   * Yields the texts of the frames that `chunk` completes. Throws on an invalid length or invalid
   * UTF-8.
   */
  *push(chunk: Buffer): Generator<string, void, void> {
    this.#chunks.push(chunk);
    this.#held += chunk.length;
    for (;;) {
      if (this.#length < 0) {
        if (this.#held < headerBytes) return;
        this.#length = this.#take(headerBytes).readUInt32BE(0);
        if (this.#length === 0 || this.#length > maxFrameBytes) {
          throw new RangeError(`a frame of ${this.#length} bytes`);
        }
      }
      if (this.#held < this.#length) return;
      const text = this.#utf8.decode(this.#take(this.#length));
      this.#length = -1;
      yield text;
    }
  }

  /**
   * Removes `count` bytes from the front. Copies them only if they are spread over several chunks.
   */
  #take(count: number): Buffer {
    let first = this.#chunks[0] ?? Buffer.alloc(0);
    if (first.length < count) {
      first = Buffer.concat(this.#chunks);
      this.#chunks = [first];
    }
    this.#held -= count;
    if (first.length === count) this.#chunks.shift();
    else this.#chunks[0] = first.subarray(count);
    return first.subarray(0, count);
  }
}
