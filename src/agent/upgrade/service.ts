/** Connects the planned restart with the other parts of the agent. */
import type { Paths } from '../../system/paths.ts';
import type { Journal } from '../journal/journal.ts';
import type { AlertCommands } from '../../contract/alert-delivery.ts';
import type { ReleaseWatch } from '../../machine/running-release.ts';
import type { UpgradeCommands } from '../../contract/upgrade.ts';
import { silenceRestart } from './alert-silence.ts';
import { PlannedRestart, type RestartPorts } from './restart.ts';
import { ownUnit } from './systemd-unit.ts';

export interface RestartParts {
  readonly paths: Pick<Paths, 'run'>;
  readonly node: RestartPorts['agent'] &
    Pick<RestartPorts, 'balancerNoticeMs'> & { readonly release: ReleaseWatch };
  readonly beat: { nowMs(): number };
  readonly service: { readonly client: RestartPorts['other'] };
  readonly alertDesk: AlertCommands;
  readonly journal: Journal;
  readonly operations?: RestartPorts['operations'];
}

/** Call this once the modules are loaded. It continues a restart that a previous agent began. */
export function openRestart(parts: RestartParts): UpgradeCommands {
  const { paths, node, beat, service, alertDesk, journal } = parts;
  const restart = new PlannedRestart({
    run: paths.run,
    agent: node,
    operations: parts.operations,
    unit: ownUnit(),
    nowMs: () => beat.nowMs(),
    other: (name) => service.client(name),
    balancerNoticeMs: (module) => node.balancerNoticeMs?.(module) ?? 0,
    look: () => node.release.look(),
    silence: (forMs, by) => silenceRestart(alertDesk, node.node, forMs, by),
    record: (text) => void journal.append({ kind: 'command', text, data: {} }),
  });
  node.release.start();
  restart.resume();
  return restart;
}
