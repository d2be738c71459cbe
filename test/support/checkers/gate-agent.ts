/**
 * A health gate at a virtual IP. It carries out the lines of its standard input in order: `listen`,
 * `close`, or a shell command. After each line it waits for some checks of the gate, and it prints
 * the lines and the reports of the gate. Must run in a separate network namespace.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { startReadyGate } from '../../../src/checkers/checker.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import type { ReadyConfig } from '../../../src/config/model.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

const [addr = '', kind = 'tcp'] = process.argv.slice(2) as [string?, ReadyConfig['kind']?];
const port = 8080;
const timeoutMs = 5000;
let looks = 0;
const after = (ms: number, call: () => void): (() => void) => {
  if (ms !== timeoutMs) looks++;
  return systemTimers.after(ms, call);
};
const timing = { intervalMs: 20, timeoutMs, failures: 2, startTimeoutMs: 0 };
const gate = startReadyGate(
  { kind, addr, port, path: '/', action: 'restart', ...timing },
  {
    paths: pathsBelow('/nonexistent'),
    module: { name: 'web', node: 'n1', vars: {} },
    state: () => 'UP',
    timers: { ...systemTimers, after },
    sharedAddrs: [addr],
    report: ({ state, reason }) => console.log(`${state}: ${reason}`),
  },
);
// The server listens on all addresses, so it does not matter whether the virtual IP exists.
const server = createServer((socket) => {
  socket.on('error', () => undefined).resume();
  socket.end('HTTP/1.1 204 No Content\r\n\r\n');
});
for await (const line of createInterface(process.stdin)) {
  console.log(`> ${line}`);
  const [command = '', ...args] = line.split(' ');
  if (command === 'listen') await once(server.listen(port), 'listening');
  else if (command === 'close') await once(server.close(), 'close');
  else execFileSync(command, args);
  // The check that is running now may have begun before the change.
  const until = looks + 2 + timing.failures;
  while (looks < until) await delay(5);
}
await gate.stop();
