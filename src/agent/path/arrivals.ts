/** Tells a firewall that turns away only the probes from one that turns away everybody. */
import type { PathEvidence } from '../../core/path/types.ts';
import { remoteEnds } from '../../system/sockets.ts';
import { ipBytes } from './wire.ts';

/** A client that has connected vouches for its port for this long. */
const vouchesMs = 60_000;
const sampleMax = 200;

export class Arrivals {
  #last: { port: number; ends: ReadonlySet<string>; arrivedMs: number } | null = null;

  /** Takes the result of each round. Returns whether clients have connected since probes cannot. */
  async contradict({ addr, reason }: PathEvidence, nowMs: number): Promise<boolean> {
    const port = Number(reason.values['port']);
    const before = this.#last?.port === port ? this.#last : null;
    this.#last = null;
    if (reason.code !== 'HF-PATH-001') return false;
    const ends = await remoteEnds(ipBytes(addr), port, sampleMax);
    const hasArrived = before !== null && ends.some((end) => !before.ends.has(end));
    const arrivedMs = hasArrived ? nowMs : (before?.arrivedMs ?? -Infinity);
    this.#last = { port, ends: new Set(ends), arrivedMs };
    return nowMs - arrivedMs < vouchesMs;
  }
}
