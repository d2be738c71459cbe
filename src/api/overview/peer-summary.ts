/**
 * What this server knows of another one, for the overview. While somebody reads the overview, one stream to the other
 * server delivers its summary. Servers of older versions have no such stream, so their status is read each second.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../errors.ts';
import type { NodeStatus, PeerStatus } from '../../contract/agent.ts';
import type { ServerSummary, ServerView } from '../../contract/answers/overview.ts';
import { type AgentTarget, exchange, followStream } from '../../client/client.ts';
import { StateTimes, summarise, summaryKey, withCodes } from './summary.ts';

/** How often a stream of summaries shows that it is alive. The console gives a silent one up after 1.6 s. */
export const aliveMs = 500;
/** A stream without any sign of life for this long is replaced. */
const silentMs = 3000;
const retryMs = 1000;
const pollMs = 1000;

export interface NeighbourOptions {
  readonly node: string;
  readonly id: number;
  readonly target: AgentTarget;
  /** Called when the summary or the error has changed, but not for its age. */
  readonly changed: (view: ServerView) => void;
}

export class Neighbour {
  readonly #options: NeighbourOptions;
  readonly #times = new StateTimes();
  #summary: ServerSummary | null = null;
  #key = '';
  #heardMs: number | null = null;
  #error: HoldfastError | null = null;
  #isKnown = false;
  #reach: PeerStatus['reach'] = 'both';
  /** Ends everything that belongs to the current readers, or null if there are none. */
  #session: AbortController | null = null;
  /** Ends the current connection, or the pause before the next one. */
  #attempt = new AbortController();

  constructor(options: NeighbourOptions) {
    this.#options = options;
  }

  /** False until the server has answered or failed since `start`. */
  get isKnown(): boolean {
    return this.#isKnown;
  }

  view(): ServerView {
    const { node, id } = this.#options;
    return {
      node,
      id,
      ageMs: this.#heardMs === null ? null : Math.round(performance.now() - this.#heardMs),
      error: this.#error?.toRecord() ?? null,
      summary: this.#summary,
    };
  }

  start(reach: PeerStatus['reach']): void {
    if (this.#session !== null) return;
    this.#session = new AbortController();
    this.#isKnown = false;
    this.#error = null;
    this.#reach = reach;
    if (reach === 'silent') this.#fail(this.#silence());
    void this.#run(this.#session.signal);
  }

  /** Keeps what is known. */
  stop(): void {
    this.#session?.abort();
    this.#session = null;
    this.#attempt.abort();
  }

  /**
   * Takes what the heartbeats say. TCP would take minutes to notice that a server has gone, and seconds to notice that
   * it is back.
   */
  setReach(reach: PeerStatus['reach']): void {
    const isTurned = (reach === 'silent') !== (this.#reach === 'silent');
    this.#reach = reach;
    if (!isTurned || this.#session === null) return;
    if (reach === 'silent') this.#fail(this.#silence());
    this.#attempt.abort();
  }

  /** Reports that the server has not answered in time, unless it has answered or failed. */
  giveUp(ms: number): void {
    if (!this.#isKnown)
      this.#fail(new HoldfastError('HF-API-011', { where: this.#options.node, ms }));
  }

  #silence(): HoldfastError {
    return new HoldfastError('HF-PEER-003', { node: this.#options.node });
  }

  async #run(session: AbortSignal): Promise<void> {
    while (!session.aborted) {
      this.#attempt = new AbortController();
      const { signal } = this.#attempt;
      try {
        await this.#follow(signal);
      } catch (error) {
        if (!signal.aborted) this.#fail(error);
      }
      // A connection that was given up because of the heartbeats is replaced at once.
      if (!signal.aborted) await delay(retryMs, null, { signal, ref: false }).catch(() => null);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { target } = this.#options;
    const silence = new AbortController();
    const timer = setTimeout(() => silence.abort(), silentMs).unref();
    const ended = AbortSignal.any([signal, silence.signal]);
    try {
      for await (const { kind, data } of followStream(target, '/api/v1/summary/stream', ended)) {
        timer.refresh();
        // The other server sends a summary only if it has changed, so the text can be compared as it is.
        if (kind !== 'summary') this.#hear(null, this.#key);
        else this.#hear(withCodes(JSON.parse(data) as ServerSummary), data);
      }
    } catch (error) {
      if (!(error instanceof HoldfastError && error.code === 'HF-API-003')) throw error;
      clearTimeout(timer);
      return await this.#poll(signal);
    } finally {
      clearTimeout(timer);
    }
    if (signal.aborted) return;
    const where = this.#options.node;
    if (silence.signal.aborted) throw new HoldfastError('HF-API-011', { where, ms: silentMs });
    throw new HoldfastError('HF-API-010', { where, reason: 'it has closed the connection' });
  }

  /** Reads the status of a server with an older version until it fails. */
  async #poll(signal: AbortSignal): Promise<void> {
    const call = { method: 'GET', path: '/api/v1/status', timeoutMs: silentMs } as const;
    while (!signal.aborted) {
      const answer = await exchange(this.#options.target, call);
      if (signal.aborted) return;
      const status = JSON.parse(answer.toString('utf8')) as NodeStatus;
      const isFirst = this.#summary === null;
      this.#times.observe(status.modules, () => (isFirst ? null : Date.now()));
      const summary = summarise(status, this.#times.since, []);
      this.#hear(summary, summaryKey(summary));
      await delay(pollMs, null, { signal, ref: false }).catch(() => null);
    }
  }

  /** Takes a summary, or only a sign of life. Summaries with the same key are the same for readers. */
  #hear(summary: ServerSummary | null, key: string): void {
    this.#heardMs = performance.now();
    const isSame = key === this.#key && this.#error === null && this.#isKnown;
    this.#summary = summary ?? this.#summary;
    this.#key = key;
    this.#error = null;
    this.#isKnown = true;
    if (!isSame) this.#options.changed(this.view());
  }

  #fail(cause: unknown): void {
    const { node } = this.#options;
    const error =
      cause instanceof HoldfastError
        ? cause
        : new HoldfastError('HF-API-010', { where: node, reason: String(cause) }, null, cause);
    const isSame = this.#error?.message === error.message && this.#isKnown;
    // That no heartbeats arrive says more than that a connection fails.
    const isLess = this.#error?.code === 'HF-PEER-003' && this.#reach === 'silent';
    this.#isKnown = true;
    if (isSame || isLess) return;
    this.#error = error;
    this.#options.changed(this.view());
  }
}
