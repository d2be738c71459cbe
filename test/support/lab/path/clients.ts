/**
 * `clients.js COUNT SERVICES`: each client asks each service for a page once a second, from its own
 * address and on a new connection. Prints a `Streak` for every failed request. Unlike the lab's
 * load generator, it accepts only the status 200.
 */
import { connect } from 'node:net';
import { setPriority } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { Service } from '../../../../bench/path/site.ts';
import { clientAddress } from '../../../../src/lab/plan.ts';
import { nowMs, requestLimitMs, type Streak } from './judge.ts';

const intervalMs = 1000;
const count = Number(process.argv[2]);

// Real clients have processors of their own. One that is starved would report its own failure.
setPriority(-15);

function isServed({ vip, port }: Service, localAddress: string): Promise<boolean> {
  return new Promise((resolve) => {
    let answer = '';
    const socket = connect({ host: vip, port, localAddress });
    const timer = setTimeout(() => socket.destroy(), requestLimitMs);
    socket.on('error', () => undefined);
    socket.on('data', (data) => (answer += data.toString()));
    socket.on('close', () => {
      clearTimeout(timer);
      resolve(answer.startsWith('HTTP/1.1 200 '));
    });
    socket.write('GET /notes HTTP/1.0\r\n\r\n');
  });
}

async function visit(service: Service, client: number): Promise<never> {
  await delay((client * intervalMs) / count);
  for (let fromMs: number | null = null; ; await delay(intervalMs)) {
    const toMs = nowMs();
    fromMs ??= toMs;
    const streak: Streak = { module: service.name, client, fromMs, toMs };
    if (await isServed(service, clientAddress(0, client, 4))) fromMs = null;
    else process.stdout.write(`${JSON.stringify(streak)}\n`);
  }
}

for (const service of JSON.parse(process.argv[3] ?? '') as Service[]) {
  for (let client = 0; client < count; client++) void visit(service, client);
}
