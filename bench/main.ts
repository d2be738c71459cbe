/** Runs a benchmark: `npm run bench -- NAME [options]` or `holdfast bench NAME [options]`. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../src/system/version.ts';
import { runAll } from './suite/all.ts';
import { type Bench, runBench } from './suite/bench.ts';
import { report } from './report/report.ts';

interface Entry {
  readonly question: string;
  readonly load: () => Promise<{ readonly bench: Bench }>;
}

/**
 * Each benchmark is loaded only when it runs, because the requirements of the others may be
 * missing.
 */
const benches: Readonly<Record<string, Entry>> = {
  filter: {
    question: 'what does the filter cost per packet, beside nftables and xt_cluster?',
    load: () => import('./filter.ts'),
  },
  'farm-requests': {
    question: 'what does a request to nginx cost in a farm, beside HAProxy and DNAT?',
    load: () => import('./farm-requests.ts'),
  },
  'farm-failover': {
    question: 'how long do clients wait when a server of a farm loses its power?',
    load: () => import('./farm-failover.ts'),
  },
  'farm-scale': {
    question: 'what does a farm of many servers need to start, and to replace its leader?',
    load: () => import('./farm-scale.ts'),
  },
  'routed-farm': {
    question: 'what breaks behind a router with ECMP, and what does forwarding cost?',
    load: () => import('./routed-farm.ts'),
  },
  'float-failover': {
    question: 'how long do clients wait when the holder of a floating address loses its power?',
    load: () => import('./float-failover.ts'),
  },
  'mirror-failover': {
    question: 'how long do clients wait when the primary of a mirror changes?',
    load: () => import('./mirror-failover.ts'),
  },
  'verify-takeover': {
    question: 'does a takeover take longer while verify compares many files?',
    load: () => import('./verify-takeover.ts'),
  },
  'drill-takeover': {
    question: 'does a takeover take longer in the middle of a rehearsal or a backup?',
    load: () => import('./drill-takeover.ts'),
  },
  'view-cost': {
    question: 'what does the view of a backup cost the writer, a takeover and the standby?',
    load: () => import('./view-cost.ts'),
  },
  'steady-verdict': {
    question: 'does a healthy mirror stay protected under load, and what do its inspections cost?',
    load: () => import('./steady-verdict.ts'),
  },
  'probe-cost': {
    question: 'what do the path probes cost each server?',
    load: () => import('./probe-cost.ts'),
  },
  rest: {
    question: 'what does each whole server use while there are no clients?',
    load: () => import('./rest.ts'),
  },
  'observe-cost': {
    question: 'what does observing their files cost PostgreSQL and nginx?',
    load: () => import('./observe-cost.ts'),
  },
  'dead-port': {
    question: 'how long do clients wait when a switch port dies with its link up?',
    load: () => import('./dead-port.ts'),
  },
  'waiting-clients': {
    question: 'when does a client that only waits learn that its connection is gone?',
    load: () => import('./waiting-clients.ts'),
  },
  'write-latency': {
    question: 'what does a write cost that is on two servers?',
    load: () => import('./write-latency.ts'),
  },
  'daily-work': {
    question: 'what do small files, appends and many writers on one file cost?',
    load: () => import('./daily-work.ts'),
  },
  'first-commit': {
    question: 'when does a client of PostgreSQL commit again after a power failure?',
    load: () => import('./first-commit.ts'),
  },
  'guest-move': {
    question:
      'how long does a virtual machine pause when it moves, and what does its disk cost? (not in all)',
    load: () => import('./guest-move.ts'),
  },
  'tree-scale': {
    question: 'what grows with the number of files?',
    load: () => import('./tree-scale.ts'),
  },
  resync: {
    question: 'what does it cost to be alone, and to come back?',
    load: () => import('./resync.ts'),
  },
  detection: {
    question: 'how often does a timeout take a living server for dead?',
    load: () => import('./detection.ts'),
  },
  micro: {
    question: 'what does each function between detection and the filter cost?',
    load: () => import('./micro.ts'),
  },
  faults: {
    question:
      'what does each fault of the fault table cost a mirror? (writes the table; not in all)',
    load: () => import('./faults.ts'),
  },
};

const others: Readonly<Record<string, string>> = {
  all: 'one after the other, with a page of all results',
  report: 'FILE…: the page and the text of stored results',
};

/** These use the helpers of the tests, which a package does not contain. */
const isMissing = (name: string): boolean =>
  ['faults', 'guest-move', 'rest'].includes(name) && !existsSync(join(packageRoot, 'dist/test'));

/** Others use only a few of those helpers. The Debian package bundles them, but the npm archive does not. */
function unlessOfTests(error: NodeJS.ErrnoException): null {
  if (error.code === 'ERR_MODULE_NOT_FOUND' && error.message.includes('/dist/test/')) return null;
  throw error;
}

function list(): string {
  const questions = Object.entries(benches).map(([name, { question }]) => [name, question]);
  return [...questions, ...Object.entries(others)]
    .map(([name = '', text = '']) => `  ${name.padEnd(17)}${text}\n`)
    .join('');
}

async function main([name, ...args]: readonly string[]): Promise<number> {
  if (name === undefined) {
    process.stdout.write(
      `bench NAME [--quick] [--peers] [--json FILE] [--against FILE] …\n${list()}`,
    );
    return 0;
  }
  if (name === 'report') return report(args);
  if (name === 'all') {
    return runAll(
      Object.keys(benches).filter(
        (each) => !['faults', 'guest-move'].includes(each) && !isMissing(each),
      ),
      args,
    );
  }
  const entry = benches[name];
  if (entry === undefined) {
    process.stderr.write(`there is no bench "${name}"; there are:\n${list()}`);
    return 2;
  }
  const loaded = isMissing(name) ? null : await entry.load().catch(unlessOfTests);
  if (loaded === null) {
    process.stderr.write(
      `the bench "${name}" is made of tests, so it needs a checkout of the sources\n`,
    );
    return 2;
  }
  await runBench(loaded.bench, args);
  return 0;
}

main(process.argv.slice(2)).then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    const { code, message, stack } = error as NodeJS.ErrnoException;
    const isUsage = code?.startsWith('ERR_PARSE_ARGS') === true;
    process.stderr.write(`${isUsage ? message : (stack ?? String(error))}\n`);
    process.exitCode = isUsage ? 2 : 1;
  },
);
