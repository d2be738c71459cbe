/**
 * Runs 50 monitors in a process of their own, ten times as often as by default, and prints what they cost. Started by
 * cost.test.ts with the ports of an HTTP and an SMTP server, and the root of a module with the script `check`.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { type CheckReport, startChecker } from '../../../src/checkers/checker.ts';
import { Pinger } from '../../../src/checkers/ping.ts';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { ProcessTable } from '../../../src/checkers/processes.ts';
import type { CheckConfig } from '../../../src/config/model.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

const [httpPort = 0, smtpPort = 0] = process.argv.slice(2, 4).map(Number);
const paths = pathsBelow(process.argv[4] ?? '');
const speed = 10;
const runMs = 10_000;

const base = {
  when: 'both',
  action: 'restart',
  failures: 2,
  delayMs: 0,
  repair: null,
  line: 1,
} as const;
const common = { ...base, onTimeout: 'fail', intervalMs: 10_000 / speed, timeoutMs: 5000 } as const;
const addr = '127.0.0.1';
const site = { path: '/', tls: false, host: null, status: [[200, 399]], text: 'well' } as const;

function config(n: number): CheckConfig {
  const ident = `m${n}`;
  if (n < 20) return { ...common, ...site, kind: 'http', ident, addr, port: httpPort };
  if (n < 30) return { ...common, kind: 'greeting', protocol: 'smtp', ident, addr, port: smtpPort };
  if (n < 40) return { ...common, kind: 'tcp', ident, addr, port: smtpPort };
  if (n < 45) return { ...common, kind: 'ping', need: 'any', ident, addr };
  return { ...common, kind: 'script', exec: 'check', arg: '', ident, intervalMs: 60_000 / speed };
}

const states = new Map<string, string>();
const deps = {
  paths,
  module: { name: 'web', node: 'n1', vars: {} },
  state: () => 'UP' as const,
  timers: systemTimers,
  links: { devices: () => [], addresses: () => [], subscribe: () => () => undefined },
  pinger: new Pinger(),
  processes: new ProcessTable(systemTimers),
  clusterCa: '',
  warn: () => undefined,
  report: ({ resource, state, reason }: CheckReport) =>
    states.set(resource, state === 'up' ? state : `${resource} is ${state}: ${reason}`),
};

async function measured(): Promise<{ readonly cpu: number; readonly mib: number }> {
  const before = process.cpuUsage();
  const begun = performance.now();
  await delay(runMs);
  const { user, system } = process.cpuUsage(before);
  const cpu = (user + system) / 1000 / (performance.now() - begun);
  globalThis.gc?.();
  return { cpu, mib: process.memoryUsage().rss / 2 ** 20 };
}

const without = await measured();
const checkers = Array.from({ length: 50 }, (_, n) => startChecker(config(n), deps));
// The first looks load code that the agent has in any case.
await delay(2000);
const with50 = await measured();
const up = [...states.values()].filter((state) => state === 'up').length;
const notUp = [...states.values()].filter((state) => state !== 'up');
await Promise.all(checkers.map((checker) => checker.stop()));
process.stdout.write(
  JSON.stringify({
    up,
    notUp,
    cpu: (with50.cpu - without.cpu) / speed,
    mib: with50.mib - without.mib,
  }),
);
process.exit(0);
