/** Runs one product in a lab of its own, and measures a power cut with probing clients. */
import { setTimeout as delay } from 'node:timers/promises';
import type { LoadGenerator } from '../../src/lab/clients.ts';
import type { Host } from '../../src/lab/host.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { firstLine, toolPath } from '../../src/lab/tool.ts';
import {
  answeredMs,
  gapsOf,
  isOver,
  type Pull,
  servedBy,
  type Stages,
  waitsOf,
} from './figures.ts';

/**
 * The UDP port of the test server, lab_tool, which answers with the name of its host. All products
 * run the same one.
 */
export const port = 7000;

/** Starts the test server. */
export async function serve(host: Host): Promise<void> {
  const argv = [toolPath(), 'serve', `name=${host.name}`, 'tcp=0', `udp=${port}`];
  const server = await host.spawn(argv);
  if ((await firstLine(server.child.stdout)) !== 'ready') {
    throw new Error(`the server of ${host.name} did not start`);
  }
}

/** Several servers behind one virtual IP. */
export interface Rig {
  readonly lab: Lab;
  readonly vip: string;
  /** Returns the server whose power is cut next. */
  victim(pull: number): Host;
  /**
   * Calculates the stages from the journals. `pulledMs` is a moment just before the power cut, in
   * ms of CLOCK_BOOTTIME.
   */
  stages(victim: Host, pulledMs: number, endMs: number): Promise<Stages | null>;
  /** Resolves when all others have a view without the server, if the product has views. */
  excluded?(victim: Host): Promise<void>;
  /** Powers the server on again. Resolves when it is a full member again. */
  restore(host: Host): Promise<void>;
}

/**
 * Each client sends a request every 5 ms, and repeats it after 2 ms without an answer. With 30
 * clients, of which a third are affected, the start of a gap is known to 0.5 ms and its end to 2
 * ms.
 */
const probe = { kind: 'udp', count: 30, intervalMs: 5, timeoutMs: 2 } as const;

/** How long the undisturbed service is observed before each power cut. */
const quietMs = 1000;

/** How long all products are left alone after their first answers, before anybody asks for their views. */
const afterMs = 300;

/** A gap longer than this ends the benchmark, because something is broken. */
const gapMaxMs = 20_000;

/**
 * Cuts the power of one server and returns what its clients observed. All servers must be serving.
 * The cut falls at a random moment within a heartbeat interval of `heartbeatMs`. Without that, the
 * moment would follow from the previous failover, which itself ends in step with the heartbeats.
 */
export async function pullOf(rig: Rig, number: number, heartbeatMs: number): Promise<Pull> {
  const load = await rig.lab.load({ ...probe, server: rig.vip, port });
  try {
    await load.until(
      ({ waiting, answers }) => waiting === 0 && answers >= 10 * probe.count,
      10_000,
    );
    await load.mark('quiet');
    await delay(quietMs + Math.random() * heartbeatMs);
    const victim = rig.victim(number);
    const quiet = await load.mark('pull');
    const hit = servedBy(await load.clients(), victim.name);
    // A short wait is over before the lab has removed the server, so the clients are watched meanwhile.
    const [{ records, endMs, phase }] = await Promise.all([
      overOf(load, hit, victim.name),
      victim.power(),
    ]);
    // A takeover may expire before the next view, and a promise outlasts that by up to 3.25 intervals.
    await delay(afterMs);
    await rig.excluded?.(victim);
    await delay(Math.min(4 * heartbeatMs, 400));
    const first = gapsOf(records, hit);
    const again = gapsOf(await answeredAgain(load), hit);
    const { worstTickUs } = await load.stats();
    return {
      victim: victim.name,
      gapMs: Math.max(first.gapMs, again.gapMs),
      othersMs: Math.max(first.othersMs, again.othersMs),
      againMs: again.gapMs,
      hit: hit.length,
      clients: records.length,
      quietMs: quiet.longestGapUs / 1000,
      lateMs: Math.max(phase.worstTickUs, worstTickUs) / 1000,
      stages: endMs === null ? null : await rig.stages(victim, quiet.atUs / 1000, endMs),
    };
  } finally {
    await load.stop();
  }
}

/**
 * Waits until all affected clients have been answered by another server. Returns the figures of all
 * clients, and when the one that waited longest was answered. Later waits count in a new phase.
 */
async function overOf(load: LoadGenerator, hit: readonly number[], victim: string) {
  const end = performance.now() + gapMaxMs;
  const seen = new Map<number, number>();
  for (;;) {
    const records = await load.clients();
    if (isOver(records, hit, victim)) {
      return { records, endMs: answeredMs(records, seen), phase: await load.mark('again') };
    }
    for (const [index, since] of waitsOf(records, victim)) seen.set(index, since);
    if (performance.now() > end) {
      throw new Error(`after the power of ${victim} was pulled, clients had no answer for 20 s`);
    }
    await delay(20);
  }
}

/** Returns the figures once every client has had another answer, because a wait counts only when it ends. */
async function answeredAgain(load: LoadGenerator) {
  const before = await load.clients();
  for (const end = performance.now() + gapMaxMs; performance.now() < end;) {
    await delay(20);
    const records = await load.clients();
    if (records.every(({ answers }, at) => answers > (before[at]?.answers ?? 0))) return records;
  }
  throw new Error('after a takeover, clients had no answer for 20 s');
}
