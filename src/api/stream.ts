/**
 * Server-sent events: a limited number of readers, each with a limited queue. The event journal is one of these
 * streams: first the missed records, then each record as it is written.
 */
import type { FastifyReply, FastifyRequest } from 'fastify';
import { HoldfastError } from '../errors.ts';
import type { Agent, EventRecord } from '../contract/agent.ts';
import { checked } from './validation.ts';
import { StreamQuery } from './routes/node.ts';

/** Maximum number of concurrent readers of the journal. Each one needs a connection and a queue. */
const maxStreams = 32;
/** A reader that falls this far behind is disconnected. */
const maxQueueBytes = 1024 * 1024;
/** Maximum number of past records sent. A reader that missed more receives a `gap` event. */
const maxBacklog = 1000;
const keepAliveMs = 15_000;

/** A stream to one reader. */
export interface OpenStream {
  /** Does nothing if the reader has gone. Disconnects a reader that is too far behind. */
  readonly write: (text: string) => void;
  /** Calls the listener when the reader has gone. */
  readonly onClose: (listener: () => void) => void;
}

/** The open streams of one kind. */
export class Streams {
  readonly #limit: number;
  readonly #open = new Set<() => void>();
  #cutOff = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Returns the number of open streams, and of those that were closed because the reader was too
   * slow.
   */
  stats(): { readonly open: number; readonly cutOff: number } {
    return { open: this.#open.size, cutOff: this.#cutOff };
  }

  closeAll(): void {
    for (const end of this.#open) end();
  }

  /** Answers a request with a stream. Throws HF-API-008 if too many are open. */
  open(reply: FastifyReply): OpenStream {
    if (this.#open.size >= this.#limit) {
      throw new HoldfastError('HF-API-008', { limit: this.#limit });
    }
    reply.hijack();
    const { raw } = reply;
    raw.writeHead(200, {
      ...(reply.getHeaders() as Record<string, string>),
      'content-type': 'text/event-stream',
    });
    const end = (): void => {
      raw.end();
    };
    this.#open.add(end);
    raw.once('close', () => this.#open.delete(end));
    return {
      write: (text) => {
        if (raw.destroyed || raw.writableEnded) return;
        if (raw.writableLength > maxQueueBytes) {
          this.#cutOff += 1;
          raw.destroy();
        } else raw.write(text);
      },
      onClose: (listener) => {
        if (raw.destroyed) listener();
        else raw.once('close', listener);
      },
    };
  }
}

/** Returns an event in the form in which it is sent. `data` must be JSON, which has no line breaks. */
export function eventText(kind: string, data: string): string {
  return `event: ${kind}\ndata: ${data}\n\n`;
}

/** Serves GET /events/stream. */
export class EventStreams extends Streams {
  readonly #agent: Agent;

  constructor(agent: Agent) {
    super(maxStreams);
    this.#agent = agent;
  }

  /**
   * Serves a stream of events. `Last-Event-ID` (or `after`) is the sequence number of the last
   * record that the reader has seen. Without either, only new records are sent. A number beyond the
   * end of the journal comes from an earlier journal, so everything is sent.
   */
  serve(request: FastifyRequest, reply: FastifyReply): void {
    const { after: asked, module = null } = checked(StreamQuery, request.query, 'query');
    const header = Number(request.headers['last-event-id'] ?? Number.NaN);
    const after = Number.isSafeInteger(header) && header >= 0 ? header : asked;
    const { write, onClose } = this.open(reply);
    const newest = this.#agent.events({ after: 0, limit: 1, module: null }).at(-1)?.seq ?? 0;
    let last = after === undefined ? newest : after > newest ? 0 : after;
    const show = (event: EventRecord): void => {
      if (event.seq <= last) return;
      last = event.seq;
      if (module !== null && event.module !== module) return;
      write(`id: ${event.seq}\ndata: ${JSON.stringify(event)}\n\n`);
    };
    // All of this happens in one turn of the event loop, so that no record is missed between the
    // past ones and the listener.
    write(': holdfast events\n\n');
    const past = this.#agent.events({ after: last, limit: maxBacklog, module: null });
    const first = past[0];
    if (first !== undefined && first.seq > last + 1) {
      write(eventText('gap', JSON.stringify({ after: last, before: first.seq })));
    }
    for (const event of past) show(event);
    const stop = this.#agent.onEvent(show);
    const timer = setInterval(() => write(': alive\n\n'), keepAliveMs);
    onClose(() => {
      clearInterval(timer);
      stop();
    });
  }
}
