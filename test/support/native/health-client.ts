/** Sends requests to a health port in the current namespace, and prints what became of each. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';

export interface HealthJob {
  readonly host: string;
  readonly port: number;
  /** The parts of each request are sent with pauses. Without parts, it only connects. */
  readonly requests: readonly (readonly string[])[];
  /** This many connections are opened first. Half of them stay silent, and the others never finish their request. */
  readonly idle?: number;
}

const { host, port, requests, idle = 0 } = JSON.parse(process.argv[2] ?? '') as HealthJob;

async function open(): Promise<Socket> {
  const socket = connect({ host, port, timeout: 2500, allowHalfOpen: true });
  socket.on('timeout', () => socket.destroy(new Error('silent'))).on('error', () => {});
  await once(socket, 'connect');
  return socket;
}

async function ask(parts: readonly string[]): Promise<string> {
  const socket = await open();
  if (parts.length === 0) return 'connected';
  let reply = '';
  socket.on('data', (chunk) => (reply += String(chunk)));
  const send = async (): Promise<void> => {
    for (const part of parts) {
      socket.write(part, 'latin1');
      await delay(20);
    }
    socket.end();
  };
  await Promise.all([once(socket, 'close'), send()]);
  return reply;
}

for (let count = 0; count < idle; count++)
  (await open()).write(count % 2 === 0 ? '' : 'GET / HTTP/1.1\r\n');
const outcomes = requests.map((parts) =>
  ask(parts).catch(({ code, message }: NodeJS.ErrnoException) => code ?? message),
);
console.log(JSON.stringify(await Promise.all(outcomes)));
process.exit();
