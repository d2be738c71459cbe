/** Watches for a TCP segment from another machine, before any firewall, and whether or not a port listens. */
import { type FrameSocket, openFrames } from '../../native/frames.ts';
import type { LinkDevice } from '../../native/link.ts';
import { destinationOf, parseFrame, type Segment } from './packets.ts';

export const anyDevice = { index: 0, name: 'any device' } as const;
/** Other frames must not keep the agent busy. */
const framesMax = 1000;

export class Lookout {
  readonly #sockets: FrameSocket[] = [];
  #frames = 0;
  #hasSeen = false;

  /** It closes by itself at the first segment that is wanted. Throws HF-NATIVE-020. */
  constructor(
    device: Pick<LinkDevice, 'index' | 'name'>,
    ports: readonly number[],
    isWanted: (segment: Segment, to: Buffer) => boolean,
  ) {
    const take = (frame: Buffer): void => {
      const packet = parseFrame(frame);
      // The loopback device has no MAC address.
      if (packet?.kind === 'tcp' && frame.readUIntBE(6, 6) !== 0)
        this.#hasSeen ||= isWanted(packet, destinationOf(frame));
      if (this.#hasSeen || ++this.#frames > framesMax) this.close();
    };
    try {
      for (const port of new Set(ports))
        this.#sockets.push(openFrames(device, take, undefined, port));
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** Undefined if it has given up because of a flood. */
  get hasSeen(): boolean | undefined {
    return this.#frames > framesMax ? undefined : this.#hasSeen;
  }

  close(): void {
    for (const socket of this.#sockets.splice(0)) socket.close();
  }
}
