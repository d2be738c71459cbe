/** Builds and reads the frames of path probes, for IPv4 and IPv6. Addresses are bytes here. */

/** One end of a conversation. */
export interface Station {
  readonly mac: Buffer;
  readonly ip: Buffer;
}

export const tcpFlag = { fin: 1, syn: 2, rst: 4, psh: 8, ack: 16 } as const;

export interface Segment {
  readonly fromPort: number;
  readonly toPort: number;
  readonly seq: number;
  readonly ack: number;
  readonly flags: number;
  readonly data: Buffer;
}

export type Packet =
  /** An ARP reply or a neighbour advertisement, which says where `from` is. */
  | {
      readonly kind: 'neighbour';
      readonly from: Buffer;
      readonly mac: Buffer;
      readonly fromMac: Buffer;
    }
  | { readonly kind: 'echo'; readonly from: Buffer; readonly toMac: Buffer; readonly data: Buffer }
  | ({ readonly kind: 'tcp'; readonly from: Buffer } & Segment);

const etherType = { ip4: 0x0800, arp: 0x0806, ip6: 0x86dd } as const;
const protocol = { icmp4: 1, tcp: 6, icmp6: 58 } as const;
const icmp = { reply4: 0, echo4: 8, echo6: 128, reply6: 129, solicit: 135, advert: 136 } as const;
/** Neighbour discovery demands this hop limit. */
const hops = 255;
/** A maximum segment size of 1220 bytes, which passes every IPv6 link. */
const mssOption = [2, 4, 4, 196];

export const macBytes = (mac: string): Buffer => Buffer.from(mac.replaceAll(':', ''), 'hex');
export const macText = (mac: Buffer): string => mac.toString('hex').replace(/..(?!$)/g, '$&:');

const u16 = (value: number): number[] => [(value >>> 8) & 0xff, value & 0xff];
const u32 = (value: number): number[] => [...u16(value >>> 16), ...u16(value)];
const join = (...parts: readonly (Buffer | number[])[]): Buffer =>
  Buffer.concat(parts.map((part) => (Array.isArray(part) ? Buffer.from(part) : part)));

/** RFC 1071. */
function checksum(bytes: Buffer): number {
  let sum = 0;
  for (let at = 0; at < bytes.length; at += 2) sum += (bytes[at] ?? 0) * 256 + (bytes[at + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  return ~sum & 0xffff;
}

/** Fills in the checksum of `body`, and puts the headers of IP and Ethernet before it. */
function ipFrame(from: Station, to: Station, proto: number, body: Buffer): Buffer {
  const pseudo = proto === protocol.icmp4 ? [] : [from.ip, to.ip, u16(proto), u16(body.length)];
  body.writeUInt16BE(checksum(join(...pseudo, body)), proto === protocol.tcp ? 16 : 2);
  if (to.ip.length === 16) {
    const header = [0x60, 0, 0, 0, ...u16(body.length), proto, hops];
    return join(to.mac, from.mac, u16(etherType.ip6), header, from.ip, to.ip, body);
  }
  const dontFragment = 0x40;
  const fields = [0x45, 0, ...u16(20 + body.length), 0, 0, dontFragment, 0, hops, proto, 0, 0];
  const header = join(fields, from.ip, to.ip);
  header.writeUInt16BE(checksum(header), 10);
  return join(to.mac, from.mac, u16(etherType.ip4), header, body);
}

/**
 * Asks who has an address, by ARP or by a neighbour solicitation, either everybody or only `via`.
 * Here and below, `tag` names a bucket to the packet filter; see native/filter/farm_abi.h.
 */
export function neighbourRequest(from: Station, ip: Buffer, tag: number, via?: Buffer): Buffer {
  if (ip.length === 4) {
    const header = [...u16(etherType.arp), 0, 1, ...u16(etherType.ip4), 6, 4, 0, 1];
    const to = via ?? Buffer.alloc(6, 0xff);
    return join(to, from.mac, header, from.mac, from.ip, [0, 0, ...u32(tag)], ip);
  }
  const tail = ip.subarray(13);
  const group = {
    mac: join([0x33, 0x33, 0xff], tail),
    ip: join([0xff, 2], Buffer.alloc(9), [1, 0xff], tail),
  };
  const body = join([icmp.solicit, 0, 0, 0], u32(tag), ip, [1, 1], from.mac);
  return ipFrame(from, via === undefined ? group : { mac: via, ip }, protocol.icmp6, body);
}

export function echoRequest(from: Station, to: Station, tag: number, data: Buffer): Buffer {
  const [proto, type] =
    to.ip.length === 4 ? [protocol.icmp4, icmp.echo4] : [protocol.icmp6, icmp.echo6];
  return ipFrame(from, to, proto, join([type, 0, 0, 0], u32(tag), data));
}

/** The tag is also the window, which is thus at least 60 KiB. */
export function tcpSegment(from: Station, to: Station, tag: number, segment: Segment): Buffer {
  const { fromPort, toPort, seq, ack, flags, data } = segment;
  const options = flags & tcpFlag.syn ? mssOption : [];
  const numbers = [...u16(fromPort), ...u16(toPort), ...u32(seq), ...u32(ack)];
  const rest = [(20 + options.length) << 2, flags, ...u16(tag >>> 16), 0, 0, ...u16(tag)];
  return ipFrame(from, to, protocol.tcp, join(numbers, rest, options, data));
}

/**
 * Returns null for any other frame. Checksums are not compared, because those of a virtual network
 * card may not have been filled in.
 */
export function parseFrame(frame: Buffer): Packet | null {
  if (frame.length < 42) return null;
  const ip = frame.subarray(14);
  switch (frame.readUInt16BE(12)) {
    case etherType.arp:
      if (ip.readUInt16BE(6) !== 2) return null;
      return {
        kind: 'neighbour',
        mac: ip.subarray(8, 14),
        from: ip.subarray(14, 18),
        fromMac: frame.subarray(6, 12),
      };
    case etherType.ip4:
      if (ip[0] !== 0x45 || (ip.readUInt16BE(6) & 0x3fff) !== 0) return null;
      return parseBody(frame, ip[9], ip.subarray(12, 16), ip.subarray(20, ip.readUInt16BE(2)));
    case etherType.ip6:
      return parseBody(frame, ip[6], ip.subarray(8, 24), ip.subarray(40, 40 + ip.readUInt16BE(4)));
    default:
      return null;
  }
}

/** Returns the destination of a frame that `parseFrame` has found to be TCP. */
export const destinationOf = (frame: Buffer): Buffer =>
  frame.readUInt16BE(12) === etherType.ip4 ? frame.subarray(30, 34) : frame.subarray(38, 54);

function parseBody(
  frame: Buffer,
  proto: number | undefined,
  from: Buffer,
  body: Buffer,
): Packet | null {
  if (proto === protocol.tcp) {
    const headerBytes = ((body[12] ?? 0) >> 4) * 4;
    if (headerBytes < 20 || headerBytes > body.length) return null;
    return {
      kind: 'tcp',
      from,
      fromPort: body.readUInt16BE(0),
      toPort: body.readUInt16BE(2),
      seq: body.readUInt32BE(4),
      ack: body.readUInt32BE(8),
      flags: body.readUInt8(13),
      data: body.subarray(headerBytes),
    };
  }
  const isIcmp = (version: number, type: number): boolean => proto === version && body[0] === type;
  if (isIcmp(protocol.icmp4, icmp.reply4) || isIcmp(protocol.icmp6, icmp.reply6))
    return { kind: 'echo', from, toMac: frame.subarray(0, 6), data: body.subarray(8) };
  if (!isIcmp(protocol.icmp6, icmp.advert) || body.length < 24) return null;
  const hasOption = body.length >= 32 && body[24] === 2;
  const fromMac = frame.subarray(6, 12);
  const mac = hasOption ? body.subarray(26, 32) : fromMac;
  return { kind: 'neighbour', from: body.subarray(8, 24), mac, fromMac };
}
