/** Former calls of src/agent/app, and what the runners of all modules had in common. */
import * as checks from '../agent/app/checks.ts';
import * as gate from '../agent/app/health-gate.ts';
import type { Hosted } from '../agent/hosted-module.ts';
import type { ModuleConfig, ReadyConfig } from '../config/model.ts';
import type { CheckedModule } from '../core/checks/machine.ts';
import type { Paths } from '../system/paths.ts';
import { fromFormer, toFormer } from './sentences.ts';

export function adaptCheckPorts(ports: checks.CheckPorts): checks.CheckPorts {
  return { ...ports, reboot: (module, by) => ports.reboot(module, toFormer(by)) };
}

/** Gives a runner its `setResource` back, and lets it take and return sentences. */
export function adaptRunner<Runner extends Hosted>(runner: Runner): Runner & Hosted['supervisor'] {
  const { pair } = runner;
  if (pair !== null) {
    const onMessage = pair.onMessage.bind(pair);
    pair.onMessage = (from, message) => onMessage(from, fromFormer(message));
  }
  const why = runner.why.bind(runner);
  const setResource = runner.supervisor.setResource.bind(runner.supervisor);
  return Object.assign(runner, { why: () => toFormer(why()), setResource });
}

/** @deprecated Use agent/app/health-gate. */
export function watchReady(
  ready: ReadyConfig,
  config: ModuleConfig,
  node: string,
  paths: Paths,
  report: (up: boolean, why: string) => void,
): { stop(): void } {
  return gate.watchReady(ready, config, node, { paths, alert: () => undefined }, (up, why) =>
    report(up, why),
  );
}

/** @deprecated Use agent/app/checks. */
export class ModuleChecks extends checks.ModuleChecks {
  constructor(config: ModuleConfig, ports: checks.CheckPorts, acts: checks.CheckActs) {
    super(config, adaptCheckPorts(ports), {
      ...acts,
      order: (verb, by, canRepair) => acts.order(verb, toFormer(by), canRepair),
      hold: (why) => acts.hold(toFormer(why)),
      veto: (why) => acts.veto(toFormer(why)),
    });
  }

  override follow(module: CheckedModule): void {
    super.follow(fromFormer(module));
  }

  override recover(effect: { readonly kind: 'repair' | 'reboot'; readonly by: string }): void {
    super.recover(fromFormer(effect));
  }

  override why(): readonly string[] {
    return toFormer(super.why());
  }
}
