/** Reads server-sent events. */
import type { IncomingMessage } from 'node:http';

export interface StreamEvent {
  /** `message` if the sender has named no other kind. */
  readonly kind: string;
  readonly data: string;
}

/** Longest accepted line. The summary of a server with 32 modules has some 20 KiB. */
const maxLineBytes = 1024 * 1024;

/** Yields the events of an answer as they arrive. Throws if a line is too long. */
export async function* readEventStream(answer: IncomingMessage): AsyncGenerator<StreamEvent> {
  answer.setEncoding('utf8');
  let rest = '';
  let kind = 'message';
  for await (const chunk of answer as AsyncIterable<string>) {
    rest += chunk;
    let end = rest.indexOf('\n');
    while (end >= 0) {
      const line = rest.slice(0, end);
      rest = rest.slice(end + 1);
      if (line === '') kind = 'message';
      else if (line.startsWith('event: ')) kind = line.slice(7);
      else if (line.startsWith('data: ')) yield { kind, data: line.slice(6) };
      end = rest.indexOf('\n');
    }
    if (rest.length > maxLineBytes) throw new Error('a line of the event stream is too long');
  }
}
