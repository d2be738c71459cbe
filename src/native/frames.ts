/** Sends and receives Ethernet frames on a device, past the routes and the firewall of this server. */
import { close } from 'node:fs';
import { HoldfastError, messageOf } from '../errors.ts';
import type { LinkDevice } from './link.ts';
import { loadAddon } from './load.ts';

export interface FrameSocket {
  /** A TCP port whose segments arrive here, and which the kernel leaves alone. */
  readonly port: number;
  /** Returns false if the kernel has dropped the frame, or if the socket is closed. */
  send(frame: Uint8Array): boolean;
  close(): void;
}

type Listener = (frame: Buffer) => void;

interface Addon {
  readonly FrameSocket: new (
    index: number,
    family: number,
    listener: Listener,
    port: number,
  ) => Omit<FrameSocket, 'close'> & { release(): number };
}

let addon: Addon | undefined;

/**
 * The listener gets ARP, neighbour discovery and echo replies, for whatever MAC address they are.
 * With an IP version, a port is reserved too; without one, the listener gets copies of the TCP
 * segments for `watchedPort`. Every packet of the device passes the socket's filter, so keep it
 * open only while you need it. Throws HF-NATIVE-001 and -020.
 */
export function openFrames(
  device: Pick<LinkDevice, 'index' | 'name'>,
  listener: Listener,
  ipVersion?: 4 | 6,
  watchedPort = 0,
): FrameSocket {
  addon ??= loadAddon('link') as Addon;
  try {
    const native = new addon.FrameSocket(device.index, ipVersion ?? 0, listener, watchedPort);
    return {
      port: native.port,
      send: (frame) => native.send(frame),
      close: () => {
        const fd = native.release();
        // Closing a packet socket waits for the kernel's RCU, so another thread does it.
        if (fd >= 0) close(fd, () => {});
      },
    };
  } catch (error) {
    const what = `to open a packet socket on ${device.name}`;
    throw new HoldfastError('HF-NATIVE-020', { what, reason: messageOf(error) }, null, error);
  }
}
