/** Starts real servers on loopback for the tests of monitors. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, mkdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { probeGreeting } from '../../../src/checkers/greetings.ts';
import type { GreetingProtocol } from '../../../src/config/model.ts';
import { temporaryPaths } from '../module/helpers.ts';
import { freePort } from '../ports.ts';

export const addr = '127.0.0.1';
export const soon = (ms = 10_000): AbortSignal => AbortSignal.timeout(ms);
export const greets = (protocol: GreetingProtocol, port: number): Promise<string | null> =>
  probeGreeting(protocol, { addr, port }, soon());

export { freePort };

/** Starts a server, waits until it accepts connections, and ends it after the test. */
export async function started(
  t: TestContext,
  [file = '', ...args]: readonly string[],
  port: number,
): Promise<() => Promise<void>> {
  const child = spawn(file, args, { stdio: 'ignore' });
  const ended = once(child, 'exit');
  const end = async (): Promise<void> => {
    child.kill('SIGKILL');
    await ended;
  };
  t.after(end);
  for (let tries = 0; tries < 1000 && child.exitCode === null; tries++) {
    const socket = connect(port, addr);
    const isOpen = await new Promise((resolve) => {
      socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    });
    socket.destroy();
    if (isOpen) return end;
    await delay(20);
  }
  throw new Error(`${file} does not start`);
}

/** Opens connections that send a text and stay until the end of the test. */
export async function crowd(t: TestContext, port: number, count: number, text = ''): Promise<void> {
  for (let n = 0; n < count; n++) {
    const socket = connect(port, addr).on('error', () => undefined);
    t.after(() => socket.destroy());
    socket.write(text);
    await delay(10);
  }
}

/** Creates a folder that is deleted after the test, for a server that runs as this user. */
export function folder(t: TestContext, owner: string | null = null): string {
  const path = temporaryPaths(t).state;
  mkdirSync(path, { recursive: true });
  if (owner !== null) {
    const id = (flag: string): number =>
      Number(execFileSync('id', [flag, owner], { encoding: 'utf8' }));
    chownSync(path, id('-u'), id('-g'));
    for (let up = path; up !== '/tmp' && up !== '/'; up = join(up, '..')) chmodSync(up, 0o755);
  }
  return path;
}
