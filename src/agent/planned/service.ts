/** Connects restarts, evacuations and drills with the other parts of the agent. */
import { moduleDirs } from '../../module/name.ts';
import type { Paths } from '../../system/paths.ts';
import type { HostNode } from '../node.ts';
import { otherServers } from '../upgrade/moves.ts';
import { openRestart, type RestartParts } from '../upgrade/service.ts';
import { Drills } from './drills.ts';
import { Evacuation } from './evacuation.ts';
import { Offline } from './offline.ts';
import type { PlannedPorts } from './ports.ts';

/** Call this once the modules are loaded. It takes care of what a previous agent began. */
export function openPlannedWork(
  parts: RestartParts & { readonly paths: Paths; readonly node: HostNode },
) {
  const { paths, node, beat, service, journal } = parts;
  const upgrade = openRestart({ ...parts, operations: node.table.operations });
  const ports: PlannedPorts = {
    run: paths.run,
    agent: node,
    table: node.table,
    upgrade,
    inspect: (module, limitMs) => node.protection.inspect(module, limitMs),
    probe: (module, limitMs) => node.protection.probe(module, limitMs),
    nowMs: () => beat.nowMs(),
    other: (name) => service.client(name),
    record: (module, text) => void journal.append({ module, kind: 'command', text, data: {} }),
  };
  node.table.operations.others = () => otherServers(ports);
  const folderOf = (module: string): string => moduleDirs(paths, module).state;
  const drills = new Drills({
    ...ports,
    rehearse: node.rehearse,
    proofs: node.proofs,
    publish: () => node.protection.step(),
    folderOf,
  });
  drills.start();
  return {
    upgrade,
    drills,
    evacuation: new Evacuation(ports, new Offline({ ...ports, folderOf })),
  };
}
