/** Reads what all processes of a server have used. */
import { readFileSync } from 'node:fs';
import type { Host } from '../../src/lab/host.ts';
import { pidOf } from '../../src/lab/tool.ts';

export interface Usage {
  readonly atMs: number;
  /** The processor time of the whole server, including that of processes which have ended. */
  readonly allMs: number;
  /** The agent's own part of that, and the part of the programs that it has run. */
  readonly agentMs: number;
  readonly childrenMs: number;
  /** The number of the newest process or thread. */
  readonly lastPid: number;
  /** The proportional set size of Holdfast's processes. */
  readonly memoryMib: number;
}

const tickMs = 10;
const agentCommand = /^\S*node (?:-\S+ )*\S*agent\.js/;
const ownCommand = /^\S*(?:node|holdfast[\w-]*)(?: |$)/;

/** A process that has just ended counts for its parent instead. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

function timesOf(pid: number) {
  const stat = procFile(pid, 'stat');
  // These are the fields 14 to 17 of proc(5).
  const ticks = stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16);
  const [user = 0, system = 0, childUser = 0, childSystem = 0] = ticks.map(Number);
  return { ownMs: (user + system) * tickMs, childrenMs: (childUser + childSystem) * tickMs };
}

const sum = (values: readonly number[]): number => values.reduce((all, one) => all + one, 0);

export async function usageOf(host: Host): Promise<Usage> {
  const { stdout } = await host.exec(['cat', '/proc/sys/kernel/ns_last_pid']);
  const processes = [{ id: host.process, command: 'init' }, ...host.processes()].map(
    ({ id, command }) => ({ command, pid: pidOf(id), ...timesOf(pidOf(id)) }),
  );
  const agent = processes.find(({ command }) => agentCommand.test(command));
  if (agent === undefined) throw new Error(`no agent runs on ${host.name}`);
  const kib = processes
    .filter(({ command }) => ownCommand.test(command))
    .map(({ pid }) => Number(/^Pss:\s+(\d+)/m.exec(procFile(pid, 'smaps_rollup'))?.[1] ?? 0));
  return {
    atMs: performance.now(),
    allMs: sum(processes.map(({ ownMs, childrenMs }) => ownMs + childrenMs)),
    agentMs: agent.ownMs,
    childrenMs: agent.childrenMs,
    lastPid: Number(stdout),
    memoryMib: sum(kib) / 1024,
  };
}
