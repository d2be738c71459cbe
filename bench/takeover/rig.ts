/** Runs one product in a lab of its own, and measures a takeover with probing clients. */
import { setTimeout as delay } from 'node:timers/promises';
import type { ClientRecord, LoadGenerator } from '../../src/lab/clients.ts';
import type { Host } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { answeredMs, gapsOf, isOver, servedBy, waitsOf } from '../failover/figures.ts';
import type { Round, Stages, Trigger } from './figures.ts';

/** Two servers, of which one answers on a virtual IP. */
export interface Contestant {
  readonly lab: Lab;
  readonly vip: string;
  /** The UDP port of the test server, lab_tool, which answers with the name of its host. */
  readonly port: number;
  /** Resolves when one server is serving and the other one is able to take over. */
  settled(): Promise<void>;
  /** Makes the other server take over. May resolve before it has done so. */
  fail(host: Host, trigger: Trigger): Promise<void>;
  /**
   * Calculates the stages from the journals. `faultMs` is a moment just before the fault, in ms of
   * CLOCK_BOOTTIME.
   */
  stages(host: Host, trigger: Trigger, faultMs: number, firstMs: number): Promise<Stages | null>;
  /** Resolves when the failed server is a full secondary again. */
  restore(host: Host, trigger: Trigger): Promise<void>;
}

/**
 * Each client sends a request every 5 ms, and repeats it after 2 ms without an answer. With 30
 * clients, of which a third are affected, the start of a gap is known to 0.5 ms and its end to 2
 * ms.
 */
const probe = { kind: 'udp', count: 30, intervalMs: 5, timeoutMs: 2 } as const;

/** How long the undisturbed service is observed before each fault. */
const quietMs = 1000;
/** Faults are spread over a whole number of Holdfast's and keepalived's heartbeat intervals. */
const spreadMs = 350;

/** All answers to a request for the address arrive within this time, including a second one. */
const answersMs = 500;

/** A gap longer than this ends the benchmark, because something is broken. */
const gapMaxMs = 60_000;

/**
 * If a server still answers its clients this long after its fault, they stay with it, because it
 * has kept the address.
 */
export const keptMs = 5000;

/** The interval at which the clients are observed during a takeover. */
const lookMs = 10;

/** How long the clients are observed after all of them have been answered by the other server. */
const calmMs = 300;

/**
 * Performs one takeover and returns what the clients observed. The failed server is not restored.
 */
export async function roundOf(
  contestant: Omit<Contestant, 'restore'>,
  trigger: Trigger,
): Promise<Round> {
  const { lab, vip, port } = contestant;
  const load = await lab.load({ ...probe, server: vip, port });
  try {
    await load.until(
      ({ waiting, answers }) => waiting === 0 && answers >= 10 * probe.count,
      10_000,
    );
    await load.mark('quiet');
    await delay(quietMs + Math.random() * spreadMs);
    await contestant.settled();
    const quiet = await load.mark('fault');
    const before = await load.clients();
    const victim = lab.host(busiest(before));
    const hit = servedBy(before, victim.name);
    const [{ records, firstMs, answers }] = await Promise.all([
      overOf(load, hit, `${trigger} of ${victim.name}`, victim.name),
      contestant.fail(victim, trigger),
    ]);
    const { worstTickUs } = await load.stats();
    const faultMs = quiet.atUs / 1000;
    const answerers = await answerersOf(lab, vip);
    return {
      trigger,
      victim: victim.name,
      gapMs: gapsOf(records, hit).gapMs,
      quietMs: quiet.longestGapUs / 1000,
      lateMs: worstTickUs / 1000,
      answerers,
      answers,
      stages: firstMs === null ? null : await contestant.stages(victim, trigger, faultMs, firstMs),
    };
  } finally {
    await load.stop();
  }
}

/**
 * Returns the server that most clients were answered by last. That is all of them, unless the
 * server has just changed.
 */
function busiest(records: readonly ClientRecord[]): string {
  const names = [...new Set(records.flatMap(({ server }) => (server === null ? [] : [server])))];
  const most = names.toSorted((a, b) => servedBy(records, b).length - servedBy(records, a).length);
  if (most[0] === undefined) throw new Error('no client has an answer');
  return most[0];
}

/**
 * Waits until all clients have been answered by the other server. Returns their figures, and when
 * the one that waited longest was answered. A killed daemon may leave its address in place, in
 * addition to that of the other server. Clients that stay with it did not have to wait.
 */
async function overOf(
  load: LoadGenerator,
  hit: readonly number[],
  what: string,
  victim: string,
): Promise<{
  records: readonly ClientRecord[];
  firstMs: number | null;
  answers: Round['answers'];
}> {
  const fromMs = performance.now();
  const end = fromMs + gapMaxMs;
  const seen = new Map<number, number>();
  const answers: [number, number][] = [];
  const look = async () => {
    const records = await load.clients();
    const total = records.reduce((sum, { answers: own }) => sum + own, 0);
    answers.push([performance.now() - fromMs, total]);
    return records;
  };
  for (;;) {
    const records = await look();
    const isKept = performance.now() > fromMs + keptMs && waitsOf(records, victim).size === 0;
    if (isKept || isOver(records, hit, victim)) {
      for (const calm = performance.now() + calmMs; performance.now() < calm; await delay(lookMs)) {
        await look();
      }
      return { records, firstMs: answeredMs(records, seen), answers };
    }
    for (const [index, since] of waitsOf(records, victim)) seen.set(index, since);
    if (performance.now() > end) {
      throw new Error(`after the ${what}, clients had no answer for 60 s`);
    }
    await delay(lookMs);
  }
}

/** Returns how many servers answer an ARP request of the clients for the virtual IP. */
async function answerersOf(lab: Lab, vip: string): Promise<number> {
  const sniffer = await lab.sniff();
  // The next datagram of the clients then triggers a new ARP request.
  await lab.clients[0]?.forgetNeighbours('to', vip);
  await delay(answersMs);
  const { arpByMac } = await sniffer.stop();
  return lab.hosts.filter((host) => (arpByMac[host.mac()] ?? 0) > 0).length;
}
