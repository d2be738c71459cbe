/**
 * Captures frames with the package `cap`, without promiscuous mode (native/capture). Use it once,
 * in a process of its own: `cap` aborts if the device is switched off, and keeps the event loop
 * for as long as frames are waiting.
 */
import { constants } from 'node:os';
import { HoldfastError, messageOf } from '../errors.ts';
import { loadBound } from './bound.ts';
import { builtFile } from './load.ts';

export interface CapturedFrame {
  readonly wallUs: number;
  /** Its length on the wire, which may exceed that of `bytes`. */
  readonly length: number;
  readonly bytes: Buffer;
}

interface CaptureAddon {
  header(): Omit<CapturedFrame, 'bytes'>;
  lost(): number;
}

interface Cap {
  open(device: string, filter: string, bufferBytes: number, frame: Buffer): string;
  on(event: 'packet', listener: (bytes: number) => void): void;
  close(): void;
}

const bufferBytes = 16 * 1024 * 1024;
/** The destructor of `cap` can crash within a garbage collection, so its objects are never freed. */
const kept: Cap[] = [];

function loadWrapper(): CaptureAddon {
  const { RTLD_NOW, RTLD_GLOBAL } = constants.dlopen;
  const addon = { exports: {} };
  try {
    process.dlopen(addon, builtFile('capture.node'), RTLD_NOW | RTLD_GLOBAL);
  } catch (cause) {
    const reason = messageOf(cause);
    if (reason.includes('libpcap.so')) throw new HoldfastError('HF-TRACE-002', {}, null, cause);
    throw new HoldfastError('HF-NATIVE-001', { engine: 'capture', reason }, null, cause);
  }
  return addon.exports as CaptureAddon;
}

/**
 * Calls `onFrame` with each frame that matches a pcap filter. Its bytes are valid only during the
 * call. Returns a function that ends the capture, and returns the number of frames that were lost.
 */
export function startCapture(
  device: string,
  filter: string,
  onFrame: (frame: CapturedFrame) => void,
): () => number {
  const wrapper = loadWrapper();
  const library = loadBound('cap') as { Cap: new () => Cap };
  const cap = new library.Cap();
  kept.push(cap);
  const frame = Buffer.alloc(65_535);
  cap.on('packet', (bytes) => onFrame({ ...wrapper.header(), bytes: frame.subarray(0, bytes) }));
  if (cap.open(device, filter, bufferBytes, frame) !== 'ETHERNET') {
    cap.close();
    throw new HoldfastError('HF-TRACE-003', { reason: `${device} is not an Ethernet device` });
  }
  let lost: number | undefined;
  return () => {
    try {
      return (lost ??= wrapper.lost());
    } finally {
      cap.close();
    }
  };
}
