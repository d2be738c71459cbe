/** The capture on one server. It runs in a subprocess of the agent. */
import { isIPv4 } from 'node:net';
import type { Capture, TraceRequest } from '../contract/trace.ts';
import { messageOf } from '../errors.ts';
import { startCapture } from '../native/capture.ts';
import { addressBytes } from '../native/filter-abi.ts';
import { openLink } from '../native/link.ts';
import { neighbourTypes } from './packet.ts';
import { FrameRecords } from './pcap.ts';
import { type Decide, openReplay } from './replay.ts';
import { Tally } from './tally.ts';

export interface CaptureOrder extends TraceRequest {
  readonly device: string;
  readonly mac: string;
  /** Null if the device has no filter. */
  readonly pinDir: string | null;
  /** This server's address in the network of the virtual IP, if it has one. */
  readonly ownAddr: string | null;
  readonly askedWallMs: number;
}

const askMs = 500;

/** Selects the traffic of the address or of one client, and ARP or neighbour discovery about it. */
function pcapFilter({ addr, client }: TraceRequest): string {
  const traffic = client === null ? `host ${addr}` : `host ${addr} and host ${client}`;
  if (isIPv4(addr)) return `(${traffic}) or arp host ${addr}`;
  const bytes = Buffer.from(addressBytes(addr));
  const types = Object.values(neighbourTypes).map((type) => `ip6[40] = ${type}`);
  const target = [0, 4, 8, 12].map((at) => `ip6[${48 + at}:4] = ${bytes.readUInt32BE(at)}`);
  return `(${traffic}) or (icmp6 and (${types.join(' or ')}) and ${target.join(' and ')})`;
}

function replayOf({ device, pinDir }: CaptureOrder): [decide: Decide, error: string | null] {
  if (pinDir === null) return [() => ({ reason: 'unfiltered', forwardedTo: null }), null];
  try {
    return [openReplay(device, pinDir), null];
  } catch (error) {
    return [() => ({ reason: 'unknown', forwardedTo: null }), messageOf(error)];
  }
}

/**
 * Clients seldom ask for the address, and a switch shows the answers only to them. So the server
 * keeps asking until the process ends, and the capture sees who answers.
 */
function keepAsking({ device, ownAddr, addr }: CaptureOrder): void {
  if (ownAddr === null) return;
  const link = openLink();
  const ask = (): void => void link.ask(device, ownAddr, addr, askMs).catch(() => null);
  ask();
  setInterval(ask, askMs);
}

export function capture(order: CaptureOrder): Promise<Capture> {
  const [decide, replayError] = replayOf(order);
  const tally = new Tally({ ...order, decide });
  const records = order.frames ? new FrameRecords() : null;
  const lengthMs = order.seconds * 1000;
  return new Promise((resolve) => {
    // Timers do not run during a flood, so each frame is checked against the limits.
    const stop = startCapture(order.device, pcapFilter(order), (frame) => {
      const atMs = Math.round(frame.wallUs / 1000) - order.askedWallMs;
      if (tally.isFull || atMs > endMs) return end(Math.min(atMs, endMs));
      tally.add(frame.bytes, atMs);
      records?.add(frame);
    });
    const fromMs = Date.now() - order.askedWallMs;
    const endMs = fromMs + lengthMs;
    function end(toMs: number): void {
      resolve({
        ...{ fromMs, toMs, isCut: toMs < endMs, lost: stop(), replayError },
        ...tally.result(),
        ...(records && { frames: records.base64() }),
        unsaved: records?.unsaved ?? 0,
      });
    }
    // After a pause of this process, waiting frames are read between the timer and the immediate.
    setTimeout(() => setImmediate(end, endMs), lengthMs);
    keepAsking(order);
  });
}
