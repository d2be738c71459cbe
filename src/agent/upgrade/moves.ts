/** The steps by which work leaves this server and returns. Upgrades, evacuations and live drills share them. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Agent, ModuleStatus, NodeStatus } from '../../contract/agent.ts';
import { isPrimary } from '../../contract/primary.ts';
import { HoldfastError, messageOf } from '../../errors.ts';
import type { Ran } from '../state/former-run.ts';
import { type Restart, restartOf, type Server } from './restart-plan.ts';
import { swapOrder } from '../dependencies/plan.ts';

/** @deprecated It belongs to the table of operations. */
export { checkIdle } from '../operation-table.ts';

interface Call {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  readonly json?: unknown;
  readonly timeoutMs?: number;
}

export interface MovePorts {
  /** The folder in /run. */
  readonly run: string;
  readonly agent: Pick<
    Agent,
    'node' | 'status' | 'onEvent' | 'command' | 'drain' | 'prim' | 'second'
  > & {
    /** With `mayReturn`, the caller lets this copy follow again after a failure, even if `sync` is false. */
    swap(
      module: string,
      sync: boolean,
      force?: boolean,
      mayReturn?: boolean,
    ): Promise<ModuleStatus>;
  };
  readonly nowMs: () => number;
  /** Returns a client for the API of another server. */
  other(node: string): { ask<T>(call: Call): Promise<T> };
}

export const lookMs = 200;
/** How long the application of a mirror may take to answer on the other server. */
export const takeOverMs = 5 * 60_000;
/** These refusals end by themselves when the server takes part in the cluster. */
const early: ReadonlySet<string> = new Set(['HF-AGENT-008', 'HF-AGENT-014', 'HF-AGENT-015']);

export const modulePath = (module: string): string => `/modules/${encodeURIComponent(module)}`;

/** Returns the answers of the other servers that give one. */
export async function askOthers<T>(
  ports: MovePorts,
  path: string,
  isAsked: (node: string) => boolean = () => true,
): Promise<readonly (readonly [string, T])[]> {
  const asked = ports.agent
    .status()
    .peers.filter(({ node, reach }) => reach !== 'self' && reach !== 'silent' && isAsked(node))
    .map(
      async ({ node }) => [node, await ports.other(node).ask<T>({ method: 'GET', path })] as const,
    );
  const answers = await Promise.allSettled(asked);
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
}

export async function otherServers(ports: MovePorts): Promise<readonly Server[]> {
  return (await askOthers<NodeStatus>(ports, '/status')).map(([, status]) => status);
}

/** Drains farms, and returns the mirrors that are to move next. Rejects if there is a new risk by then. */
export async function drainFarms(
  ports: MovePorts,
  before: Server,
  drains: Restart['drains'],
  accepted: Restart['risks'],
): Promise<Restart['swaps']> {
  const { agent } = ports;
  const drained = await Promise.all(drains.map((name) => agent.drain(name, agent.node, true)));
  const undone = drained.find(({ drain }) => drain?.outcome === 'undone');
  if (undone !== undefined) throw new Error(`another command undid the drain of ${undone.name}`);
  // A drain can take minutes. Its farms count as serving, because they would serve again if the others had failed.
  const others = await otherServers(ports);
  const asBefore = (now: ModuleStatus): ModuleStatus =>
    before.modules.find(({ name }) => name === now.name && drains.includes(name)) ?? now;
  const modules = agent.status().modules.map(asBefore);
  const { risks, swaps } = restartOf({ node: agent.node, modules }, others);
  const risk = risks.find((one) => !accepted.includes(one));
  if (risk !== undefined) throw new Error(risk);
  return swapOrder(swaps, modules);
}

/** Moves a mirror, and waits until it serves there. This copy does not follow, or `defaultprim` would undo the move. */
export async function handOver(ports: MovePorts, module: string, to: string): Promise<void> {
  const { agent, nowMs } = ports;
  await agent.swap(module, false, false, true);
  const byMs = nowMs() + takeOverMs;
  for (;;) {
    const there = await ports
      .other(to)
      .ask<ModuleStatus>({ method: 'GET', path: modulePath(module) });
    if (isPrimary(there) && there.readiness === 'Ready') return;
    if (there.state === 'STOP' || nowMs() > byMs) {
      throw new Error(`${module} does not serve on ${to}: ${there.why[0] ?? there.state}`);
    }
    await delay(lookMs);
  }
}

export interface ReturnRules {
  /** Returns false once the module is not to be started any more. */
  isWanted(): boolean;
  /** Returns whether a manual mirror that ran alone may do so again. By default, it waits for the other server. */
  mayRunAlone?(): boolean;
}

/** Starts a module as it ran before. Resolves with why that was refused, or with an empty text. */
export async function runAsBefore(
  { agent }: MovePorts,
  { name, order, orders }: Ran,
  rules: ReturnRules,
): Promise<string> {
  const now = (): ModuleStatus | undefined =>
    agent.status().modules.find((module) => module.name === name);
  // A mirror that is handing over refuses `start`, and would then wait for it.
  while (/^prim(Stopping|Forcing|Closing)$/.test(now()?.pair?.phase ?? '')) await delay(lookMs);
  while (rules.isWanted()) {
    try {
      const { state, pair, farm } = now() ?? {};
      if (state !== 'STOP' && pair?.phase !== 'waiting') {
        if (farm?.draining === true && orders?.draining !== true) {
          await agent.drain(name, agent.node, false);
        }
      } else if (order === 'start') await agent.command(name, 'start');
      else if (order === 'second') await agent.second(name, 'plain');
      else await agent.prim(name, order === 'prim alone' && rules.mayRunAlone?.() === true, false);
      return '';
    } catch (error) {
      const isEarly = error instanceof HoldfastError && early.has(error.code);
      if (!isEarly) return `${name} does not start: ${messageOf(error)}`;
      await delay(5 * lookMs, null, { ref: false });
    }
  }
  return '';
}
