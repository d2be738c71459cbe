/** Loads a side with wrk, and measures the processor time of its requests. */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { pidOf, textOf } from '../../src/lab/tool.ts';
import { ranNs } from '../failover/footprint.ts';
import type { Path, Side } from './sides.ts';

export const kinds = ['lasting', 'new'] as const;
export type Kind = (typeof kinds)[number];
export const connectionsPerClient = 32;
/** A sample is invalid if a server receives less than this share of the TCP segments. */
const leastShare = 0.05;

/** None of these functions runs for a request, so they do not slow wrk down. */
const script = `
function setup()
  began = os.clock()
  io.stderr:write("started\\n")
end
function done(summary, latency)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"us": %d, "requests": %d, "errors": %d, "p99Us": %d}',
    1e6 * (os.clock() - began), summary.requests, errors, latency:percentile(99)))
end`;
type Report = Readonly<Record<'us' | 'requests' | 'errors' | 'p99Us', number>>;

export interface Sample {
  /** The processor time for a request, and the parts of it that wrk and Holdfast's daemons used. */
  readonly us: number;
  readonly wrkUs: number;
  readonly daemonsUs: number;
  /** The higher of the clients' 99th percentiles. */
  readonly p99Ms: number;
  /** The share of the TCP segments that the less busy server received. */
  readonly share: number;
}

const sum = (values: readonly number[]) => values.reduce((all, value) => all + value, 0);

/** The kernel charges a packet's whole way to its sender, unless it leaves some to these threads. */
function softirqThreads(): readonly number[] {
  const { stdout } = spawnSync('pgrep', ['^ksoftirqd/'], { encoding: 'utf8' });
  return stdout.match(/\d+/g)?.map(Number) ?? [];
}

function segmentsOf({ server }: Path): number {
  const counters = readFileSync(`/proc/${pidOf(server.process)}/net/snmp`, 'utf8');
  return Number(/^Tcp:(?: -?\d+){9} (\d+)/m.exec(counters)?.[1]);
}

/** Starts wrk, and returns the function that stops it. Its own durations are whole seconds. */
async function startWrk({ client, address }: Path, kind: Kind): Promise<() => Promise<Report>> {
  const words = `wrk -t 1 -c ${connectionsPerClient} -d 60 -s /run/wrk.lua`;
  const header = kind === 'new' ? ['-H', 'Connection: close'] : [];
  const wrk = await client.spawn([...words.split(' '), ...header, `http://${address}/`]);
  const { stdout, stderr } = wrk.child;
  const [output, complaints] = [textOf(stdout), textOf(stderr)];
  await Promise.race([wrk.ended, stderr && once(stderr, 'data')]);
  return async () => {
    wrk.kill('SIGINT');
    await wrk.ended;
    const report = JSON.parse(/^\{.*/m.exec(output())?.[0] ?? 'null') as Report | null;
    if (report !== null && report.errors === 0 && report.requests > 0) return report;
    throw new Error(`requests have failed:\n${output()}${complaints()}`);
  };
}

/** Returns a function that tells for how many microseconds the processes have run since now. */
function stopwatch(pids: readonly number[]): () => number {
  const before = sum(pids.map(ranNs));
  return () => (sum(pids.map(ranNs)) - before) / 1000;
}

/** Returns the function that takes a sample of a side. Only its own processes count. */
export function samplerOf({ name, lab, paths }: Side): (kind: Kind, ms: number) => Promise<Sample> {
  const processes = lab.hosts.flatMap((host) => host.processes());
  const pids = (pattern: RegExp) =>
    processes.filter(({ command }) => pattern.test(command)).map(({ id }) => pidOf(id));
  const serving = [...pids(/^(nginx|haproxy)\b/), ...softirqThreads()];
  // The command line of holdfastd names the agent too.
  const daemons = pids(/\/agent\.js/);
  for (const { client } of paths) client.writeFile('/run/wrk.lua', script);
  return async (kind, ms) => {
    const before = paths.map(segmentsOf);
    const watches = [serving, daemons].map(stopwatch);
    const stops = await Promise.all(paths.map((path) => startWrk(path, kind)));
    await delay(ms);
    const reports = await Promise.all(stops.map((stop) => stop())).catch((error: Error) => {
      throw new Error(`${name}, ${kind} connections: ${error.message}`);
    });
    const requests = sum(reports.map((report) => report.requests));
    const [servingUs = 0, daemonsUs = 0] = watches.map((watch) => watch() / requests);
    const wrkUs = sum(reports.map(({ us }) => us)) / requests;
    const segments = paths.map((path, at) => segmentsOf(path) - (before[at] ?? 0));
    const share = Math.min(...segments) / sum(segments);
    if (share < leastShare) {
      throw new Error(`${name}: the load is uneven, with ${segments.join(' and ')} segments`);
    }
    const p99Ms = Math.max(...reports.map(({ p99Us }) => p99Us)) / 1000;
    return { us: servingUs + daemonsUs + wrkUs, wrkUs, daemonsUs, p99Ms, share };
  };
}
