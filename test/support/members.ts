/** Member lists and strangers, for the tests of the ports that apply the list. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import { writeDurable } from '../../src/system/durable.ts';
import { certifiedKey, memberListFile } from '../../src/system/member-list.ts';
import type { KeyFiles } from './arbiter/witness-world.ts';

export const keyOf = ({ cert }: Pick<KeyFiles, 'cert'>): string =>
  certifiedKey(readFileSync(cert, 'utf8'));

export const listOf = (serial: number, ...lines: readonly string[]): string =>
  [`holdfast-members 1 ${serial}`, ...lines, ''].join('\n');

export const writeList = ({ caCert }: KeyFiles, ...lines: readonly string[]): void =>
  writeDurable(memberListFile(caCert), listOf(1, ...lines));

const startOfHandshake = Buffer.from([22, 3, 1, 2, 0, 1]);

/** Keeps connections to a local port open until the test ends. Half are silent, and half stall in the handshake. */
export function keepStrangers(t: TestContext, port: number, count: number): Socket[] {
  const sockets: Socket[] = [];
  let isOver = false;
  const call = (n: number): void => {
    if (isOver) return;
    const socket = connect({ host: '127.0.0.1', port, localAddress: '127.0.0.2' });
    sockets[n] = socket.on('error', () => undefined).on('close', () => setTimeout(call, 200, n));
    if (n % 2 === 1) socket.write(startOfHandshake);
  };
  for (let n = 0; n < count; n += 1) call(n);
  t.after(() => {
    isOver = true;
    for (const socket of sockets) socket.destroy();
  });
  return sockets;
}

/** Connects once, lets strangers from another address overfill the port, and returns who is disconnected first. */
export async function firstToGo(t: TestContext, port: number, count: number): Promise<string> {
  const lone = connect({ host: '127.0.0.1', port });
  t.after(() => lone.destroy());
  await once(lone, 'connect');
  return await new Promise((resolve) => {
    lone.on('end', () => resolve('the lone caller'));
    // Ends that arrive together are reported in any order, so the crowd's counts only after another poll.
    for (const socket of keepStrangers(t, port, count))
      socket.on('end', () => setImmediate(() => setImmediate(resolve, 'the crowd')));
  });
}
