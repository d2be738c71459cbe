/** Streams the event journal: first the missed records, then each record as it is written. */
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Agent, EventRecord } from '../contract/agent.ts';
import { checked } from './validation.ts';
import { StreamQuery } from './routes/node.ts';
import { eventText, Streams } from './server-sent-events.ts';

/** Maximum number of concurrent readers of the journal. Each one needs a connection and a queue. */
const maxStreams = 32;
/** Maximum number of past records sent. A reader that missed more receives a `gap` event. */
const maxBacklog = 1000;
const keepAliveMs = 15_000;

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
