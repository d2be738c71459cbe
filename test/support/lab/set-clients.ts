/**
 * Clients of set-server.ts, in the clients' namespace of a lab. Each writer writes one new record
 * after another. A prober sends a datagram every 10 ms and only receives answers from the virtual
 * IP, like any client with a connected socket. They print one line for each answer: "w|u ID RUN NS
 * SEEN", where SEEN is the time of arrival on the same clock as NS. Arguments: the virtual IP; how
 * long to wait for an answer, in ms (1000); and a prefix for all IDs, to distinguish them from
 * those of earlier clients.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';

const [vip = '', patienceMs = '1000', prefix = ''] = process.argv.slice(2);
const writers = 3;
const answerMs = Number(patienceMs);
const pauseMs = 10;

const say = (kind: 'w' | 'u', answer: string): boolean =>
  process.stdout.write(`${kind} ${answer} ${process.hrtime.bigint()}\n`);

/**
 * Writes until the connection fails or an answer does not arrive. Returns the number of the next record.
 */
async function session(socket: Socket, writer: number, first: number): Promise<number> {
  const stop = new AbortController();
  const { signal } = stop;
  const patience = setTimeout(() => stop.abort(), answerMs);
  socket.on('error', () => stop.abort()).on('close', () => stop.abort());
  const lines = createInterface({ input: socket }).on('error', () => stop.abort());
  let next = first;
  try {
    await once(socket, 'connect', { signal });
    for (;;) {
      socket.write(`w ${prefix}${writer}.${next++}\n`);
      patience.refresh();
      const [answer] = (await once(lines, 'line', { signal })) as [string];
      say('w', answer);
      await delay(pauseMs);
    }
  } catch {
    return next;
  } finally {
    clearTimeout(patience);
    socket.destroy();
  }
}

async function write(writer: number): Promise<never> {
  for (let next = 1; ; await delay(pauseMs)) {
    next = await session(connect({ host: vip, port: 1080, noDelay: true }), writer, next);
  }
}

const prober = createSocket('udp4').on('message', (answer) => say('u', answer.toString()));
// If no host has the address, the socket reports an error. The next datagram may still be answered.
prober.on('error', () => undefined);
let sent = 0;
prober.connect(1053, vip, () => {
  setInterval(() => prober.send(`${prefix}${++sent}`, () => undefined), pauseMs);
});
await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer + 1)));
