/** Checks the ports of this server, and its paths to the others. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, isIPv6 } from 'node:net';
import { missingRules, readRulesets } from '../agent/network/firewall-check.ts';
import { Pinger } from '../checkers/ping.ts';
import type { DoctorFinding } from '../contract/doctor.ts';
import { messageOf } from '../errors.ts';
import { type LinkDevice, openLink } from '../native/link.ts';
import { errnoOf } from '../system/durable.ts';
import { listeningSockets } from '../system/sockets.ts';
import { found, passed, unchecked } from './finding.ts';
import { ownInterfaces } from '../system/own-interfaces.ts';

export interface Peer {
  readonly addr: string;
  /** What findings call it. */
  readonly peer: string;
}

const connectMs = 4000;
const pingMs = 1000;
const pingTries = 3;
/** Every IP network passes packets of this size. */
const smallBytes = 68;
const pinger = new Pinger();

/** Reads the kernel's tables, because binding the port could keep a starting agent from it. */
export async function checkFreePort(
  protocol: 'tcp' | 'udp',
  number: number,
  use: string,
): Promise<DoctorFinding> {
  const isTaken = (await listeningSockets([protocol])).some(({ port }) => port === number);
  const port = `${number}/${protocol}`;
  if (isTaken) return found('ports', 'critical', 'HF-DOCTOR-020', { port, use });
  return passed('ports', `port ${port} is free`);
}

/** Reads the rules for IPv4, since no other server can try the ports yet. A rule that may admit them counts. */
export async function checkFirewall(ports: readonly number[]): Promise<readonly DoctorFinding[]> {
  const rulesets = await readRulesets();
  if (rulesets.failure !== undefined) return [unchecked('ports', rulesets.failure)];
  const own = Object.values(ownInterfaces())
    .flatMap((list) => list ?? [])
    .filter(({ family, internal }) => family === 'IPv4' && !internal);
  const isClosed = (port: number): boolean =>
    own.length > 0 &&
    own.every(
      ({ address: addr }) =>
        missingRules([{ addr, ports: [[port, port]] }], rulesets, true).length > 0,
    );
  return ports.filter(isClosed).map((port) => found('ports', 'warning', 'HF-DOCTOR-028', { port }));
}

/** Unless the peer `mustListen`, a refusal is good enough, because it shows that the packets are not dropped. */
export async function checkPeerPort(
  { addr, peer }: Peer,
  port: number,
  mustListen: boolean,
): Promise<DoctorFinding> {
  const socket = connect({ host: addr, port });
  socket.setTimeout(connectMs, () => socket.destroy(new Error('there is no answer')));
  try {
    await once(socket, 'connect');
    return passed('ports', `TCP port ${port} of ${peer} answers`);
  } catch (error) {
    if (!mustListen && errnoOf(error) === 'ECONNREFUSED') {
      return passed('ports', `packets to TCP port ${port} of ${peer} are not dropped`);
    }
    return found('ports', 'warning', 'HF-DOCTOR-021', { port, peer, reason: messageOf(error) });
  } finally {
    socket.destroy();
  }
}

/** Returns the device that has an address. */
export function deviceWith(addr: string): LinkDevice | undefined {
  const link = openLink();
  try {
    const own = link.addresses().find((one) => one.addr === addr);
    return link.devices().find(({ name }) => name === own?.device);
  } finally {
    link.close();
  }
}

/** Connecting a UDP socket chooses the route, and sends nothing. */
async function deviceTowards(addr: string): Promise<LinkDevice | undefined> {
  const socket = createSocket(isIPv6(addr) ? 'udp6' : 'udp4');
  try {
    socket.connect(9, addr);
    await once(socket, 'connect');
    return deviceWith(socket.address().address.replace(/%.*/, ''));
  } finally {
    socket.close();
  }
}

/** Returns null if a packet of this size comes back, otherwise the reason. */
async function echo(
  addr: string,
  bytes: number,
  limitMs: number,
  tries: number,
): Promise<string | null> {
  const why = await pinger.ping(addr, AbortSignal.timeout(limitMs), bytes);
  return why === null || tries === 1 ? why : echo(addr, bytes, limitMs, tries - 1);
}

/**
 * Finds a path that loses large packets in silence. A router that reports its smaller MTU does no harm: the kernel
 * adapts, and the next try passes.
 */
export async function checkMtu({ addr, peer }: Peer): Promise<DoctorFinding> {
  const unknown = (reason: string) => found('mtu', 'note', 'HF-DOCTOR-024', { peer, reason });
  const beganMs = performance.now();
  const silence = await echo(addr, smallBytes, pingMs, pingTries);
  if (silence !== null) return unknown(silence);
  const stepMs = Math.min(pingMs, 200 + 2 * Math.ceil(performance.now() - beganMs));
  const device = await deviceTowards(addr);
  if (device === undefined) return unknown('no device leads there');
  const mtu = Math.min(device.mtu, 65535);
  if ((await echo(addr, mtu, pingMs, pingTries)) === null) {
    return passed('mtu', `packets of ${mtu} bytes pass to ${peer} and back`);
  }
  let [passes, fails] = [smallBytes, mtu];
  while (fails - passes > 1) {
    const bytes = (passes + fails) >> 1;
    if ((await echo(addr, bytes, stepMs, 2)) === null) passes = bytes;
    else fails = bytes;
  }
  return found('mtu', 'warning', 'HF-DOCTOR-023', { device: device.name, mtu, passes, peer });
}
