/** Server-sent events: a limited number of readers, each with a limited queue. */
import type { FastifyReply } from 'fastify';
import { HoldfastError } from '../errors.ts';

/** A reader that falls this far behind is disconnected. */
const maxQueueBytes = 1024 * 1024;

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
