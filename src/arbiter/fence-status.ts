/** Asks the power switches of the other server for their status, so that a fault shows before they are needed. */
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../errors.ts';
import { type PowerSwitch, powerStatus } from './fence-agent.ts';

/** All mirrors share an answer for this long. Devices lock an account after many failed logins. */
const keptMs = 60_000;
/** An inspection must not wait longer, whatever the time limit for fencing is. */
const limitMs = 30_000;
/** A switch that allows one session may be busy with the other server, so a quick failure gets a second try. */
const again = { withinMs: 5000, afterMs: 2000 };

export interface FenceStatusPorts {
  readonly node: string;
  readonly timeoutMs: number;
  /** Throws if the file cannot be used. */
  readonly switches: () => readonly PowerSwitch[];
  readonly isSilent: () => boolean;
}

export class FenceStatus {
  /** The result of the last check. */
  fault: string | null = null;
  readonly #ports: FenceStatusPorts;
  #last: {
    readonly key: string;
    readonly atMs: number;
    readonly why: Promise<string | null>;
  } | null = null;
  #cancel = new AbortController();
  #isFencing = false;

  constructor(ports: FenceStatusPorts) {
    this.#ports = ports;
  }

  /** Resolves with why the other server could not be fenced, or null. A changed file is tried at once. */
  async check(): Promise<string | null> {
    if (this.#isFencing) return this.fault;
    const { signal } = this.#cancel;
    const why = await this.#shared(signal).catch(messageOf);
    if (!signal.aborted)
      this.fault = why && `it cannot fence ${this.#ports.node}: ${why}`.slice(0, 900);
    return this.fault;
  }

  /** Checks again if the file has changed since the last check, so that a mistake shows while its author is there. */
  followFile(): void {
    try {
      if (this.#last === null || this.#last.key === JSON.stringify(this.#ports.switches())) return;
    } catch {
      // A file that cannot be used has an alert of its own, and the next inspection reports it too.
      return;
    }
    void this.check();
  }

  /** Ends a check, and begins none while `work` needs the switches. */
  async yieldTo<T>(work: () => Promise<T>): Promise<T> {
    this.end();
    this.#isFencing = true;
    try {
      return await work();
    } finally {
      this.#isFencing = false;
    }
  }

  end(): void {
    this.#cancel.abort();
    this.#cancel = new AbortController();
    this.#last = null;
  }

  async #shared(signal: AbortSignal): Promise<string | null> {
    const switches = this.#ports.switches();
    const [key, atMs] = [JSON.stringify(switches), performance.now()];
    if (this.#last?.key !== key || atMs - this.#last.atMs >= keptMs) {
      this.#last = { key, atMs, why: this.#ask(switches, signal) };
    }
    return this.#last.why;
  }

  async #ask(switches: readonly PowerSwitch[], signal: AbortSignal): Promise<string | null> {
    const { node, timeoutMs, isSilent } = this.#ports;
    const ask = async (): Promise<string | null> => {
      const wasSilent = isSilent();
      const { fault, isOff } = await powerStatus(switches, Math.min(timeoutMs, limitMs), signal);
      if (fault !== null || !isOff || wasSilent || isSilent()) return fault;
      return `its power switch reports "off" although ${node} is running, so the file names another machine or outlet`;
    };
    const beganMs = performance.now();
    const why = await ask();
    if (why === null || performance.now() - beganMs > again.withinMs) return why;
    await pause(again.afterMs, null, { signal });
    return ask();
  }
}
