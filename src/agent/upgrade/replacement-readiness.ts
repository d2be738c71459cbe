/** What must be true before an agent is replaced: the next one could take over, and this is a good moment. */
import { leftRunning } from '../../module/scripts.ts';
import type { Paths } from '../../system/paths.ts';
import { execute } from '../../system/spawn.ts';
import type { ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import { operationText } from '../../contract/running-operations.ts';
import { isSetUp, needsAgent, operationsOf, type ServerOperations } from '../operation-table.ts';

const checkMs = 60_000;

/** Runs the check of the next agent. Resolves with the reason why it could not take over, or with null. */
export async function objectionOf(
  command: readonly string[],
  { modules }: NodeStatus,
): Promise<string | null> {
  const [program = '', ...args] = command;
  const configured = modules.filter(({ signature }) => signature !== '').map(({ name }) => name);
  const options = { timeout: checkMs, killSignal: 'SIGKILL', cwd: '/' } as const;
  const { error, stderr } = await execute(program, [...args, '--check', ...configured], options);
  if (error === null) return null;
  if (error.killed === true) return `its check did not end within ${checkMs / 1000} s`;
  const lines = stderr.split('\n').filter((line) => line.trim() !== '');
  // Node.js shows the source line of an exception before its message.
  const said = lines.find((line) => /^\w*Error\b/.test(line)) ?? lines[0];
  return said?.slice(0, 300) ?? `its check ended with ${error.signal ?? error.code}`;
}

/** Returns why this is a bad moment to replace the agent, or null if it is a good one. */
export function busyWith(paths: Paths, { modules, operations = [] }: NodeStatus): string | null {
  const long = operations.find((one) => needsAgent(one) && one.kind !== 'order');
  if (long !== undefined) return `${operationText(long)} is under way`;
  for (const module of modules) {
    const script = leftRunning(paths, module.name);
    if (script !== null) return `the script ${script.what} of ${module.name} is running`;
    if (isChanging(module)) return `${module.name} is starting, stopping or changing its role`;
    const peer = module.pair?.peer;
    if (peer?.reach === 'both' && isChanging(peer)) {
      return `${module.name} is starting, stopping or changing its role on ${peer.node}`;
    }
  }
  return null;
}

/** Returns which set-up on another server counts on this agent, or null if none does. */
export function neededBy(others: readonly ServerOperations[], own: NodeStatus): string | null {
  const isHere = (module: string): boolean => own.modules.some(({ name }) => name === module);
  for (const server of others) {
    const found = operationsOf(server).find((one) => isSetUp(one) && one.modules?.some(isHere));
    if (found !== undefined) return `${operationText(found)} is under way on ${server.node}`;
  }
  return null;
}

/** A resynchronisation may take hours, and the engines continue it without an agent. */
function isChanging(now: {
  readonly state: ModuleStatus['state'] | null;
  readonly readiness: ModuleStatus['readiness'] | null;
}): boolean {
  return now.readiness === 'Transient' && now.state !== 'SECOND';
}
