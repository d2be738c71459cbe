/** Measures the memory and processor time that an idle server uses. */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Host } from '../../src/lab/host.ts';
import { pidOf } from '../../src/lab/tool.ts';

export interface Footprint {
  /** The resident memory of the agent (Node.js). */
  readonly agentMib: number;
  /** The fraction of one core that `holdfastd`, which sends and receives the heartbeats, uses. */
  readonly heartbeatShare: number;
}

function pidOn(host: Host, command: RegExp): number {
  const found = host.processes().find((each) => command.test(each.command));
  if (found === undefined) throw new Error(`no ${command} runs on ${host.name}`);
  return pidOf(found.id);
}

/**
 * Returns the time for which all threads of a process have run, in ns (schedstat,
 * Documentation/scheduler).
 */
export function ranNs(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'))
    .reduce((sum, text) => sum + Number(text.split(' ')[0]), 0);
}

const agentCommand = /^\S*node \S*agent\.js/;
const agentOn = (host: Host): number => pidOn(host, agentCommand);

/** Returns the processor time of the agent and of its children that have ended, in ms. */
export function agentCpuMs(host: Host): number {
  const stat = readFileSync(`/proc/${agentOn(host)}/stat`, 'utf8');
  // These are the fields 14 to 17 of proc(5), in ticks of 10 ms.
  const ticks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
  return ticks.reduce((sum, field) => sum + Number(field) * 10, 0);
}

/** Like `agentCpuMs`, but without the children, and precise to far less than a tick. */
export const agentOwnCpuMs = (host: Host): number => ranNs(agentOn(host)) / 1e6;

export async function footprintOf(host: Host, watchMs: number): Promise<Footprint> {
  const agent = agentOn(host);
  const daemon = pidOn(host, /^\S*holdfastd /);
  const before = ranNs(daemon);
  const fromMs = performance.now();
  await delay(watchMs);
  const heartbeatShare = (ranNs(daemon) - before) / 1e6 / (performance.now() - fromMs);
  const resident = /^VmRSS:\s+(\d+) kB/m.exec(readFileSync(`/proc/${agent}/status`, 'utf8'));
  return { agentMib: Number(resident?.[1]) / 1024, heartbeatShare };
}

/** The processor time of an average server at rest, in % of a core. */
export interface Rest {
  /** That of holdfastd, keepalived or ucarp. */
  readonly daemon: number;
  readonly agent: number;
}

export async function restOf(hosts: readonly Host[], watchMs: number): Promise<Rest> {
  const processes = hosts.flatMap((host) => host.processes());
  const percentOf = async (pattern: RegExp): Promise<number> => {
    const pids = processes
      .filter(({ command }) => pattern.test(command))
      .map(({ id }) => pidOf(id));
    const ranMs = (): number => pids.reduce((sum, pid) => sum + ranNs(pid), 0) / 1e6;
    const [beforeMs, fromMs] = [ranMs(), performance.now()];
    await delay(watchMs);
    return (100 * (ranMs() - beforeMs)) / (performance.now() - fromMs) / hosts.length;
  };
  const [daemon, agent] = await Promise.all([
    percentOf(/^\S*(holdfastd|keepalived|ucarp) /),
    percentOf(agentCommand),
  ]);
  return { daemon, agent };
}
