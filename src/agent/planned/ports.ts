/** What drills and evacuations need of the agent. */
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Activity } from '../../contract/planned-work.ts';
import type { Protection } from '../../contract/protection.ts';
import { isAway, type UpgradeStatus } from '../../contract/upgrade.ts';
import { HoldfastError } from '../../errors.ts';
import type { ModuleTable } from '../installed/module-table.ts';
import { askOthers, type MovePorts } from '../upgrade/moves.ts';

export interface PlannedPorts extends MovePorts {
  readonly table: ModuleTable;
  readonly upgrade: { status(): Promise<UpgradeStatus> };
  readonly record: (module: string | null, text: string) => void;
  /** Inspects a module on all of its servers, and waits no longer than this. */
  readonly inspect: (module: string, limitMs: number) => Promise<unknown>;
  /** The same for its path probes alone. */
  readonly probe?: (module: string, limitMs: number) => Promise<Protection>;
}

/** A preview has to be answered before its client gives up. */
const inspectMs = 8000;

/** Renews the verdicts on which a plan relies, one at a time. When the time is over, the previous ones apply. */
export async function inspectAgain(
  { agent, inspect, nowMs }: PlannedPorts,
  isConcerned: (module: ModuleStatus) => boolean,
): Promise<void> {
  const byMs = nowMs() + inspectMs;
  for (const { name } of agent.status().modules.filter(isConcerned)) {
    const leftMs = byMs - nowMs();
    if (leftMs > 0) await inspect(name, leftMs);
  }
}

/** Throws HF-AGENT-003 if the module is not installed. */
export function ownStatus({ agent }: MovePorts, module: string): ModuleStatus {
  const found = agent.status().modules.find(({ name }) => name === module);
  if (found === undefined) throw new HoldfastError('HF-AGENT-003', { module, node: agent.node });
  return found;
}

/** @deprecated Use `table.operations.run`. */
export function during<T>(
  { table }: PlannedPorts,
  kind: Activity,
  modules: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  return table.operations.run({ kind, modules }, work);
}

/** Rejects with HF-UPGRADE-102 while a server is away for its restart. */
export async function checkNoUpgrade(ports: PlannedPorts): Promise<void> {
  const own = [ports.agent.node, await ports.upgrade.status()] as const;
  for (const [node, { step }] of [own, ...(await askOthers<UpgradeStatus>(ports, '/upgrade'))]) {
    if (isAway(step) && step.phase !== 'failed')
      throw new HoldfastError('HF-UPGRADE-102', { node });
  }
}
