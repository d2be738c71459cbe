/** Finds evidence that a service without a TCP port answers at its virtual IP. */
import { createSocket } from 'node:dgram';
import { isIPv6 } from 'node:net';
import type { ServicePort, Socket } from '../../core/checks/services.ts';
import type { DatagramResult, UdpPort } from '../../core/path/types.ts';
import { againMs } from './wire.ts';

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** Requests that change nothing, and that a server answers without credentials, if only with an error. */
const requests: Readonly<Partial<Record<number, Buffer>>> = {
  // DNS: the SOA record of the root, without recursion.
  53: hex('4846 0000 0001 0000 0000 0000 00 0006 0001'),
  // TFTP: a file that does not exist.
  69: Buffer.from('\0\x01holdfast-check\0octet\0'),
  // NTP: the request of a client of version 4.
  123: hex(`23${'00'.repeat(46)}01`),
  // SNMP: the discovery of version 3.
  161: hex(
    '3037 020103 300d 020101 020205dc 040104 020103 0410 300e 0400 020100 020100 0400 0400 0400' +
      '3011 0400 0400 a00b 020101 020100 020100 3000',
  ),
  // STUN: a binding request.
  3478: hex(`0001 0000 2112a442 ${'48'.repeat(12)}`),
};

/**
 * Clients of DHCP accept a reply from any address. Those of SNMP traps, syslog, NetFlow, IPFIX, sFlow,
 * StatsD, GELF and collectd expect none.
 */
const anySource = [67, 547, 162, 514, 2055, 4739, 6343, 8125, 12_201, 25_826];
const tries = 3;

export const hasRequest = (port: number): boolean => port in requests;
export const needsRightSource = (port: number): boolean => !anySource.includes(port);

/** Returns the UDP ports of an application that are open at an address now. */
export function udpPortsAt(
  addr: string,
  application: readonly ServicePort[],
  sockets: readonly Pick<Socket, 'port' | 'addr'>[],
  replyPorts: readonly string[] = [],
): Omit<UdpPort, 'outcome'>[] {
  const usable = [addr, '::', isIPv6(addr) ? '::' : '0.0.0.0'];
  return application.flatMap(({ protocol, port }) => {
    const open = sockets.filter((one) => one.port === port && usable.includes(one.addr));
    if (protocol !== 'udp' || open.length === 0) return [];
    const isBound = open.some((one) => one.addr === addr);
    // If the rules for these ports are missing, an alert puts the module at risk.
    const isRewritten = replyPorts.includes(String(port));
    return { port, hasRightSource: isBound || isRewritten || !needsRightSource(port) };
  });
}

/** Sends the request of a port. The socket is not connected, so a reply from another address arrives too. */
export function askDatagram(addr: string, port: number): Promise<DatagramResult> {
  const socket = createSocket(isIPv6(addr) ? 'udp6' : 'udp4');
  let timer: NodeJS.Timeout | undefined;
  return new Promise<DatagramResult>((resolve) => {
    const end = (outcome: DatagramResult['outcome']): void => resolve({ port, outcome });
    const send = (left: number): void => {
      const request = requests[port];
      if (request === undefined || left === 0) return end('silent');
      socket.send(request, port, addr);
      timer = setTimeout(send, againMs, left - 1);
    };
    socket.on('error', () => end('silent'));
    socket.on('message', (_, { address }) => end(address === addr ? 'answered' : 'misaddressed'));
    send(tries);
  }).finally(() => {
    clearTimeout(timer);
    socket.close();
  });
}
