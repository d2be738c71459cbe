/** The text of `holdfast upgrade`: its plan, its progress, and the state of the cluster if it stops. */
import type { NodeStatus } from '../contract/agent.ts';
import type { UpgradeStep } from '../contract/upgrade.ts';
import type { Restart } from '../agent/upgrade/restart-plan.ts';
import { type Cell, stateCell, table } from './format.ts';

/** What becomes of one server. This is also the form of `--json`. */
export interface ServerReport extends Restart {
  readonly runs: string;
  readonly installed: string;
  /** `planned`: it has not been restarted. `unfinished`: its restart has begun, but its success was not seen. */
  outcome: 'upToDate' | 'planned' | 'unfinished' | 'upgraded';
}

/** Returns the lines with which a plan begins if it moves mirrors or drains farms. */
export function interruptionText(moved: readonly string[], drained: readonly string[]): string {
  const line = (modules: readonly string[], effect: string): string =>
    modules.length === 0
      ? ''
      : `interruption: clients of ${[...new Set(modules)].join(', ')} ${effect}\n`;
  return (
    line(moved, 'wait during each move to another server') +
    line(drained, 'lose the connections that outlast drain_timeout (5 minutes by default)')
  );
}

export function planText(server: ServerReport): string {
  const { node, runs, installed, drains, swaps, risks, outcome } = server;
  if (outcome === 'upToDate') return `${node} runs ${installed}, which is installed\n`;
  const steps = [
    ...drains.map((module) => `drain ${module}`),
    ...swaps.map(({ module, to }) => `swap ${module} to ${to}`),
    'restart',
    ...swaps
      .filter(({ returns }) => returns)
      .map(({ module }) => `${module} returns (defaultprim)`),
  ];
  const warnings = risks.map((risk) => `  needs --force: ${risk}\n`).join('');
  return `${node} runs ${runs}, installed ${installed}: ${steps.join(', ')}\n${warnings}`;
}

export const phaseTexts: Readonly<Partial<Record<UpgradeStep['phase'], string>>> = {
  draining:
    'draining its farms, if any; connections that outlast drain_timeout (5 minutes by default) are cut',
  swapping: 'moving its mirrors away',
  restarting: 'restarting',
  starting: 'waiting for its modules',
};

/** Shows each server with its modules. A status is null if the server does not answer. */
export function clusterStateText(
  servers: ReadonlyMap<string, NodeStatus | null>,
  color: boolean,
): string {
  const rows = [...servers].flatMap(([node, status]): readonly (readonly Cell[])[] => {
    if (status === null) return [[node, 'does not answer']];
    const head = [node, status.release?.runs ?? status.version];
    if (status.modules.length === 0) return [head];
    return status.modules.map((module) => [
      ...[...head, module.name, stateCell(module)],
      module.farm?.draining === true ? 'drained' : '',
    ]);
  });
  return `\n${table(['SERVER', 'RUNS', 'MODULE', 'STATE', ''], rows, color)}\n`;
}
