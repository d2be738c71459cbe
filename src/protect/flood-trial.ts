/**
 * Finds out whether the switch floods frames for an unknown MAC address to every server, which
 * `vmac_invisible` needs. All servers send such frames at the same time, and count whom they hear.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { parseArrival } from '../config/arrival-option.ts';
import { nearest } from '../config/reach.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import { openFrames } from '../native/frames.ts';
import { unique } from './commands.ts';
import type { Design } from './design.ts';
import type { Team } from './servers.ts';

export const FloodTrial = z.object({
  /** Selects the network device. */
  vip: z.union([z.ipv4(), z.ipv6()]),
  mac: z.string().regex(/^5a:fe(:[0-9a-f]{2}){4}$/),
  ms: z.int().min(1).max(10_000),
});
export type FloodTrial = z.infer<typeof FloodTrial>;

/** A busy server may miss the short trial, so only the long one can fail. */
const trialsMs = [400, 2500];
const sendMs = 50;
const answerMs = 15_000;

const hexOf = (mac: string): string => mac.replaceAll(':', '');

/** Returns an ARP request from and for 0.0.0.0, which no host answers or learns from. */
function emptyRequest(to: string, from: string): Buffer {
  const arpRequest = '0806' + '0001' + '0800' + '06' + '04' + '0001';
  const frame = Buffer.alloc(60);
  frame.write(hexOf(to) + hexOf(from) + arpRequest + hexOf(from), 'hex');
  return frame;
}

/** Takes part in a trial, and returns the number of other servers whose frames have arrived. */
export async function joinTrial({ link, agent }: Team, { vip, mac, ms }: FloodTrial) {
  if (link === undefined) throw new HoldfastError('HF-PROTECT-016', { node: agent.node });
  const name = nearest(link.addresses(), vip)?.device;
  const device = link.devices().find((one) => one.name === name);
  if (device === undefined) {
    const expected = `in a network of ${agent.node}`;
    throw new HoldfastError('HF-PROTECT-006', { value: vip, expected });
  }
  const senders = new Set<string>();
  const socket = openFrames(device, (frame) => {
    if (frame.toString('hex', 0, 6) === hexOf(mac)) senders.add(frame.toString('hex', 6, 12));
  });
  try {
    link.allowMac(device.name, mac);
    for (const endMs = performance.now() + ms; performance.now() < endMs; await delay(sendMs))
      socket.send(emptyRequest(mac, device.mac));
  } finally {
    socket.close();
    link.disallowMac(device.name, mac);
  }
  senders.delete(hexOf(device.mac));
  return { heard: senders.size };
}

/** Returns the servers that do not get the frames of all others. */
async function unreached(team: Team, servers: readonly string[], vip: string): Promise<string[]> {
  const mac = `5a:fe${randomBytes(4).toString('hex').replace(/../g, ':$&')}`;
  let missed: string[] = [];
  for (const ms of trialsMs) {
    const json = { vip, mac, ms };
    const call = { method: 'POST', path: '/protect/flooding', json, timeoutMs: answerMs } as const;
    const answers = await Promise.all(
      servers.map(async (node) =>
        node === team.agent.node
          ? joinTrial(team, json)
          : team.cluster.client(node).ask<{ heard: number }>(call),
      ),
    );
    missed = servers.filter((_, at) => (answers[at]?.heard ?? 0) < servers.length - 1);
    if (missed.length === 0) break;
  }
  return missed;
}

/** Returns the devices of a farm that need `vmac_directed`, and what the plan says about it. */
export async function chooseDelivery(team: Team, design: Design) {
  const { app, vips, devices, servers, arrival = 'arp' } = design;
  const mayFlood = app.mode === 'farm' && parseArrival(arrival).arrival === 'arp';
  const directed: string[] = [];
  const notes: string[] = [];
  for (const device of mayFlood ? unique(devices) : []) {
    const vip = vips[devices.indexOf(device)] ?? '';
    try {
      const missed = await unreached(team, servers, vip);
      if (missed.length === 0) continue;
      directed.push(device);
      notes.push(
        `In a trial, the switch did not flood unknown MAC addresses to ${missed.join(', ')}. So ${vip} uses vmac_directed, and the servers forward requests to each other.`,
      );
    } catch (error) {
      const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
      const reason = isOld ? 'a server has an earlier version' : messageOf(error);
      notes.push(
        `The switch could not be tried: ${reason}. If it does not flood unknown MAC addresses, ${vip} needs type="vmac_directed".`,
      );
    }
  }
  return { directed, notes };
}
