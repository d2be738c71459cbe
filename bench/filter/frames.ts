/** The packets and the filter configurations that the benchmark uses. */
import { bucketCount, type FilterConfig } from '../../src/native/filter.ts';

export const vip = '10.9.0.100';
export const farmMac = '5a:fe:0a:09:00:64';

function checksum(bytes: Uint8Array): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) {
    sum += ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

/**
 * Returns a frame to port 80 of the virtual IP. The generator inserts the client's
 * address.
 */
export function frameOf(toMac: string, proto: 'udp' | 'tcp', bytes = 60): Uint8Array {
  const frame = new Uint8Array(bytes);
  const view = new DataView(frame.buffer);
  frame.set(
    toMac.split(':').map((part) => Number.parseInt(part, 16)),
    0,
  );
  frame.set([2, 0, 0, 0, 0, 9], 6);
  view.setUint16(12, 0x0800);
  view.setUint8(14, 0x45);
  view.setUint16(16, bytes - 14);
  view.setUint8(22, 64);
  view.setUint8(23, proto === 'udp' ? 17 : 6);
  frame.set([10, 64, 0, 1, ...vip.split('.').map(Number)], 26);
  view.setUint16(24, checksum(frame.subarray(14, 34)));
  view.setUint16(34, 4000);
  view.setUint16(36, 80);
  if (proto === 'udp') {
    view.setUint16(38, bytes - 34);
  } else {
    view.setUint8(46, 0x50);
    view.setUint8(47, 0x10);
  }
  return frame;
}

/**
 * Returns a configuration in which all buckets have the same flags, so that every packet takes the
 * same path.
 */
export function configWith(mac: string, flags: number): FilterConfig {
  const table = {
    flags: new Uint8Array(bucketCount).fill(flags),
    owner: new Uint8Array(bucketCount).fill(flags & 1 ? 0 : 1),
    holder: new Uint8Array(bucketCount).fill(255),
    view: 0,
  };
  const rule = { vips: [0], portLow: 80, portHigh: 80, hash: 'on_port', table: 0 } as const;
  return {
    vips: [{ addr: vip, mode: 'vmac_invisible', farmMac, leaseSlot: 0, arpTable: 0 }],
    rules: [
      { ...rule, proto: 'tcp' },
      { ...rule, proto: 'udp' },
    ],
    tables: [table],
    hashKey: Uint8Array.from({ length: 16 }, (_, at) => at),
    me: 0,
    macs: [mac, '02:00:00:00:00:01'],
  };
}
