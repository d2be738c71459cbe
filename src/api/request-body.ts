/** Passes the body of a request on to a server that may answer before it has read everything. */
import type { ClientRequest, IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';

/**
 * Send these headers with the request. Otherwise, the server may close the connection while the end of the body is being
 * written. That is an error, and the answer would be lost.
 */
export const keptOpen = { connection: 'keep-alive' } as const;

/** Sends the body, if there is one, and resolves with the answer. Rejects with the error of the connection. */
export function answerTo(
  outgoing: ClientRequest,
  body: Readable | Uint8Array | undefined,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    outgoing.once('response', resolve);
    // This listener stays, because an error after the answer must not become an uncaught exception.
    outgoing.on('error', reject);
    if (body === undefined) outgoing.end();
    else if (body instanceof Uint8Array) outgoing.end(body);
    else {
      body.pipe(outgoing);
      // The rest of a body is read even if nobody wants it. Otherwise, its sender would not come to read the answer.
      outgoing.once('close', () => body.unpipe(outgoing).resume());
    }
  });
}
