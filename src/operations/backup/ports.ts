/** What the backups need of the agent, and what its servers ask of each other. */
import * as z from 'zod';
import type { ModuleConfig } from '../../config/model.ts';
import type { Agent } from '../../contract/agent.ts';
import { type Backup, type BackupProof, backupWorkKinds } from '../../contract/backup.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alerts } from '../../agent/alerts/active-alerts.ts';
import type { ModuleProof } from '../../agent/drill/proofs.ts';
import type { ModuleTable } from '../../agent/installed/module-table.ts';
import type { Contents } from '../../backup/contents.ts';
import { BackupRecord } from '../../backup/record.ts';

const Work = z.object({
  kind: z.enum(backupWorkKinds),
  node: z.string(),
  beganWallMs: z.number(),
  step: z.string(),
  doneBytes: z.number(),
  totalBytes: z.number().nullable(),
});
export const News = z.object({ node: z.string(), record: BackupRecord, work: z.array(Work) });
export type News = z.infer<typeof News>;

export const BackupStep = z.discriminatedUnion('step', [
  z.object({ step: z.literal('exchange'), news: News }),
  z.object({ step: z.literal('save') }),
  // A distant copy does not know which server is the secondary, so it lets one of them decide.
  z.object({ step: z.literal('now') }),
  z.object({ step: z.literal('rehearse') }),
  z.object({ step: z.literal('describe') }),
  z.object({ step: z.literal('look'), marker: z.string() }),
  z.object({
    step: z.literal('open'),
    repository: z.string(),
    password: z.string(),
    credentials: z.string().nullable(),
  }),
]);
export type BackupStep = z.infer<typeof BackupStep>;

export interface StepAnswers {
  readonly exchange: News;
  readonly save: Backup;
  readonly now: Backup;
  /** Null unless it is the secondary. */
  readonly rehearse: { readonly proof: BackupProof | null };
  /** The signature of its userconfig.xml is null if the file has edits that are not in force. */
  readonly describe: { readonly signature: string | null; readonly hasRestic: boolean };
  readonly look: { readonly isThere: boolean };
  /** The id of the repository. */
  readonly open: { readonly id: string };
}

export interface BackupPorts {
  readonly paths: Paths;
  readonly agent: Pick<Agent, 'node' | 'cluster' | 'storedConfig' | 'protection'>;
  readonly table: ModuleTable;
  readonly clusterId: string;
  readonly alerts: Pick<Alerts, 'set' | 'clear'>;
  readonly record: (module: string, text: string) => void;
  readonly secretOf: (name: string) => string | null;
  readonly setSecret: (name: string, value: string) => Promise<unknown>;
  readonly contentsOf: (module: string) => Promise<Contents>;
  /** Puts a userconfig.xml in force on all of these servers, or on none. */
  readonly configure: (module: string, xml: string, nodes: readonly string[]) => Promise<void>;
  /** Returns what is known about rehearsals of a mirror of units. */
  readonly proofOf: (module: string) => Pick<ModuleProof, 'useOrder' | 'obstacle'> | undefined;
  readonly isConnected: (node: string) => boolean;
  /** Asks another server. Rejects with HF-BACKUP-211 if it is too old. */
  readonly ask: <Step extends BackupStep>(
    node: string,
    module: string,
    step: Step,
  ) => Promise<StepAnswers[Step['step']]>;
}

/** Returns the names of a mirror's two servers. */
export const pairOf = ({ agent }: Pick<BackupPorts, 'agent'>, { servers }: ModuleConfig) =>
  agent.cluster().config.nodes.flatMap(({ id, name }) => (servers.includes(id) ? name : []));

/** The same, followed by its distant copies. */
export const membersOf = (ports: Pick<BackupPorts, 'agent'>, config: ModuleConfig): string[] => [
  ...pairOf(ports, config),
  ...(config.rfs?.distant ?? []).map(({ name }) => name),
];
