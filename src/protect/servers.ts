/** Asks a server for a step, be it this one or another. */
import type { Scope } from '../sync/snapshot.ts';
import type { Servers } from '../cluster/modules/cluster-modules.ts';
import { unlessSilent } from '../cluster/modules/reach.ts';
import type { SyncedServer, SyncOrder } from '../contract/sync.ts';
import { HoldfastError } from '../errors.ts';
import type { Link } from '../native/link.ts';
import type { LocalServer, ServerState, ServerSurvey } from './local-server.ts';
import type { Step, StepOf } from './steps.ts';

export interface Synchroniser {
  /** Makes a server equal that has no clients of the module yet. The scope null is the module's. */
  prepare(
    module: string,
    node: string,
    scope: Scope | null,
    order: SyncOrder,
  ): Promise<SyncedServer>;
  /** Notes the paths that a plan has shown. `prepare` copies no others. */
  approve(module: string, shown: readonly string[]): Promise<void>;
}

export interface Team extends Servers {
  readonly local: LocalServer;
  /** Without it, the servers must be equal already. */
  readonly sync?: Synchroniser | undefined;
  /** Without it, the switch of a farm is not tried. */
  readonly link?: Link | undefined;
}

const limitsMs: Readonly<Partial<Record<Step['step'], number>>> = {
  state: 15_000,
  jobs: 120_000,
  survey: 300_000,
};
const changeMs = 900_000;

export function ask(team: Team, node: string, step: StepOf<'survey'>): Promise<ServerSurvey>;
export function ask(
  team: Team,
  node: string,
  step: Exclude<Step, StepOf<'survey'>>,
): Promise<ServerState>;
export async function ask({ agent, cluster, local }: Team, node: string, step: Step) {
  if (node === agent.node) return local.carryOut(step);
  const timeoutMs = limitsMs[step.step] ?? changeMs;
  try {
    const call = { method: 'POST', path: '/protect/step', json: step, timeoutMs } as const;
    return await unlessSilent(
      agent,
      node,
      cluster.client(node).ask<ServerState | ServerSurvey>(call),
    );
  } catch (error) {
    const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
    throw isOld ? new HoldfastError('HF-PROTECT-016', { node }) : error;
  }
}
