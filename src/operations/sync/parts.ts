/** What `sync` needs of the agent, and what it asks about this server in either role. */
import { hostname } from 'node:os';
import type { Journal } from '../../agent/journal/journal.ts';
import { textOf } from '../../machine/places.ts';
import type { HostNode } from '../../agent/node.ts';
import type { Drills } from '../../agent/planned/drills.ts';
import type { ServerNames } from '../../sync/mentions.ts';
import type { Deployer } from '../../cluster/modules/deployer.ts';
import { replicatedPathsOf, virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import type { SyncChange } from '../../contract/answers/audit.ts';
import type { Team } from '../../protect/servers.ts';
import type { Paths } from '../../system/paths.ts';
import { ownInterfaces } from '../../system/own-interfaces.ts';

export interface SyncParts extends Team {
  readonly agent: HostNode;
  readonly paths: Paths;
  readonly journal: Pick<Journal, 'append'>;
  readonly auditChange?: (change: SyncChange) => void;
  readonly deployer: Pick<Deployer, 'inTurn'>;
  readonly drills: Pick<Drills, 'rehearseChange'>;
}

export const statusOf = ({ agent }: SyncParts, module: string): ModuleStatus | null =>
  agent.status().modules.find(({ name }) => name === module) ?? null;

export const configOf = ({ agent }: SyncParts, module: string): ModuleConfig | undefined =>
  agent.configs().find(({ name }) => name === module);

export const recordOf = async ({ local }: SyncParts, module: string) =>
  (await local.records()).find(({ plan }) => plan.module === module);

/** Returns the replicated directories, and the files that `protect` has written for this server. */
export async function leftOut({ agent, local }: SyncParts): Promise<string[]> {
  const written = (await local.records()).flatMap(({ files }) => files.map(({ path }) => path));
  return [...written, ...agent.configs().flatMap(replicatedPathsOf)];
}

export function ownNames({ agent }: SyncParts): ServerNames {
  const [host = ''] = hostname().split('.');
  const words = `${hostname()} ${textOf('/etc/hosts').replace(/#.*/g, '')}`.split(/\s+/);
  const full = words.find((word) => word.startsWith(`${host}.`));
  const names: Record<string, string> = host === 'localhost' ? {} : { host, ...(full && { full }) };
  const { nodes, lans } = agent.cluster().config;
  const me = nodes.find(({ name }) => name === agent.node)?.id;
  for (const lan of lans) {
    const own = lan.nodes.find(({ node }) => node === me);
    if (own !== undefined) names[`lan ${lan.name}`] = own.laddr;
  }
  const known = [...agent.configs().flatMap(virtualAddrsOf), ...Object.values(names)];
  for (const [device, all = []] of Object.entries(ownInterfaces())) {
    const others = all.filter(
      (one) => !one.internal && !one.scopeid && !known.includes(one.address),
    );
    for (const [at, { family, address }] of others.entries())
      names[`${device} ${family} ${at}`] = address;
  }
  return names;
}
