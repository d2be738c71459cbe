/** Reads the headers of a captured frame. Anybody can have sent it, so it may be cut or invalid. */
import { SocketAddress } from 'node:net';

/** ARP or neighbour discovery. */
export type NeighbourPacket =
  | { readonly kind: 'question'; readonly addr: string; readonly asker: string }
  | { readonly kind: 'answer'; readonly addr: string; readonly mac: string };

/** An ICMP error has the addresses and ports that an answer to the quoted packet would have. */
export interface IpPacket {
  readonly kind: 'ip';
  readonly from: string;
  readonly to: string;
  readonly proto: string;
  readonly fromPort: number;
  readonly toPort: number;
  /** Whether its sender began the flow; missing if the packet does not show that. */
  readonly isFromCaller?: boolean;
  readonly isSyn?: boolean;
  readonly isFin?: boolean;
  readonly isRefusal?: boolean;
  readonly hasData?: boolean;
  readonly sequence?: number;
}

type Packet = NeighbourPacket | IpPacket;

interface Datagram {
  readonly from: string;
  readonly to: string;
  readonly protocol: number;
  readonly payload: Buffer;
}

const etherTypes = { ipv4: 0x0800, arp: 0x0806, vlan: 0x8100, ipv6: 0x86dd } as const;
const protocols = { icmp: 1, tcp: 6, udp: 17, fragment: 44, icmp6: 58 } as const;
/** The IPv6 headers for hop-by-hop options, routing and destination options. */
const extensions = new Set([0, 43, 60]);
const tcpFlags = { fin: 1, syn: 2, rst: 4, ack: 16 } as const;
const icmpTypes = { request: 8, reply: 0, unreachable: 3 } as const;
const icmp6Types = { request: 128, reply: 129, unreachable: 1 } as const;
export const neighbourTypes = { solicitation: 135, advertisement: 136 } as const;

function field(bytes: Buffer, at: number, length: number): Buffer {
  if (at + length > bytes.length) throw new RangeError('the frame is too short');
  return bytes.subarray(at, at + length);
}

export const macAt = (bytes: Buffer, at: number): string =>
  field(bytes, at, 6)
    .toString('hex')
    .replace(/..(?=.)/g, '$&:');

const ipv4At = (bytes: Buffer, at: number): string => field(bytes, at, 4).join('.');

function ipv6At(bytes: Buffer, at: number): string {
  const address = field(bytes, at, 16)
    .toString('hex')
    .replace(/....(?=.)/g, '$&:');
  return new SocketAddress({ address, family: 'ipv6' }).address;
}

/** Returns null for a frame that belongs to no flow, which includes all but the first fragment. */
export function readPacket(frame: Buffer): Packet | null {
  try {
    // VLAN 0 only carries a priority. The frames of other VLANs are for other devices.
    const hasPriority =
      frame.readUInt16BE(12) === etherTypes.vlan && (frame.readUInt16BE(14) & 0xfff) === 0;
    const start = hasPriority ? 18 : 14;
    const type = frame.readUInt16BE(start - 2);
    if (type === etherTypes.arp) return readArp(frame.subarray(start));
    if (type !== etherTypes.ipv4 && type !== etherTypes.ipv6) return null;
    const datagram = readIp(frame.subarray(start));
    return datagram && (readNeighbour(datagram, macAt(frame, 6)) ?? readTransport(datagram));
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

function readArp(arp: Buffer): NeighbourPacket {
  const [sender, target] = [ipv4At(arp, 14), ipv4At(arp, 24)];
  return arp.readUInt16BE(6) === 1 && sender !== target
    ? { kind: 'question', addr: target, asker: sender }
    : { kind: 'answer', addr: sender, mac: macAt(arp, 8) };
}

/** The length in the header leaves out Ethernet's padding. It may be 0 if the card segments. */
function readIp(ip: Buffer): Datagram | null {
  if (ip.readUInt8(0) >> 4 === 4) {
    if ((ip.readUInt16BE(6) & 0x1fff) !== 0) return null;
    const payload = ip.subarray((ip.readUInt8(0) & 15) * 4, ip.readUInt16BE(2) || ip.length);
    return { from: ipv4At(ip, 12), to: ipv4At(ip, 16), protocol: ip.readUInt8(9), payload };
  }
  let protocol = ip.readUInt8(6);
  let payload = ip.subarray(40, 40 + (ip.readUInt16BE(4) || ip.length));
  while (extensions.has(protocol) || protocol === protocols.fragment) {
    if (protocol === protocols.fragment && payload.readUInt16BE(2) >> 3 !== 0) return null;
    protocol = payload.readUInt8(0);
    payload = payload.subarray(8 + 8 * payload.readUInt8(1));
  }
  return { from: ipv6At(ip, 8), to: ipv6At(ip, 24), protocol, payload };
}

function readNeighbour({ from, protocol, payload }: Datagram, fromMac: string): Packet | null {
  const type = protocol === protocols.icmp6 ? payload[0] : null;
  if (type === neighbourTypes.solicitation) {
    return { kind: 'question', addr: ipv6At(payload, 8), asker: from };
  }
  if (type !== neighbourTypes.advertisement) return null;
  const hasMac = payload[24] === 2;
  return { kind: 'answer', addr: ipv6At(payload, 8), mac: hasMac ? macAt(payload, 26) : fromMac };
}

const isIcmp = (protocol: number): boolean =>
  protocol === protocols.icmp || protocol === protocols.icmp6;

/** Reads no more than the eight bytes that every ICMP error quotes. */
function readEnds({ from, to, protocol, payload }: Datagram): IpPacket {
  const ends = (proto: string, fromPort: number, toPort: number): IpPacket => ({
    kind: 'ip',
    from,
    to,
    proto,
    fromPort,
    toPort,
  });
  if (isIcmp(protocol)) return ends('icmp', payload.readUInt16BE(4), payload.readUInt16BE(4));
  if (protocol !== protocols.tcp && protocol !== protocols.udp) return ends(String(protocol), 0, 0);
  const proto = protocol === protocols.tcp ? 'tcp' : 'udp';
  return ends(proto, payload.readUInt16BE(0), payload.readUInt16BE(2));
}

function readTransport(datagram: Datagram): IpPacket | null {
  const { protocol, payload } = datagram;
  if (isIcmp(protocol)) return readIcmp(datagram);
  if (protocol !== protocols.tcp) return { ...readEnds(datagram), hasData: true };
  const has = (flag: number): boolean => (payload.readUInt8(13) & flag) !== 0;
  return {
    ...readEnds(datagram),
    ...(has(tcpFlags.syn) && { isSyn: true, isFromCaller: !has(tcpFlags.ack) }),
    isFin: has(tcpFlags.fin),
    isRefusal: has(tcpFlags.rst),
    hasData: payload.length > (payload.readUInt8(12) >> 4) * 4,
    sequence: payload.readUInt32BE(4),
  };
}

function readIcmp(datagram: Datagram): IpPacket | null {
  const types = datagram.protocol === protocols.icmp ? icmpTypes : icmp6Types;
  const type = datagram.payload.readUInt8(0);
  if (type === types.request || type === types.reply) {
    return { ...readEnds(datagram), hasData: true, isFromCaller: type === types.request };
  }
  const quoted = type === types.unreachable ? readIp(datagram.payload.subarray(8)) : null;
  // A router's error is not a packet of either end.
  if (quoted?.to !== datagram.from) return null;
  const { proto, from: to, to: from, fromPort: toPort, toPort: fromPort } = readEnds(quoted);
  return { kind: 'ip', proto, from, to, fromPort, toPort, isRefusal: true };
}
