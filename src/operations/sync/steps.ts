/** The steps that the server whose files count asks of another one. None returns a file's content. */
import * as z from 'zod';
import { Renumbering } from '../../sync/accounts.ts';
import type { Difference } from '../../sync/difference.ts';
import type { ServerNames } from '../../sync/mentions.ts';
import { changeMs } from '../../sync/run.ts';
import { Lack } from '../../sync/software.ts';
import type { Servers } from '../../cluster/modules/cluster-modules.ts';
import { unlessSilent } from '../../cluster/modules/reach.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import { HoldfastError } from '../../errors.ts';

const texts = z.array(z.string()).readonly();
const checksum = z.string().regex(/^[\da-f]{64}$/);
const step = <Name extends string, Shape extends z.ZodRawShape>(name: Name, shape: Shape) =>
  z.object({ step: z.literal(name), module: z.string().min(1).max(64), ...shape });

export const SyncStep = z.discriminatedUnion('step', [
  step('describe', {}),
  step('compare', {
    snapshot: z.string(),
    choices: z.object({ overwrite: z.boolean(), copy: texts, adapt: texts }).partial(),
    isFirst: z.boolean(),
    purpose: z.enum(['look', 'remember', 'stage']),
  }),
  step('install', { lacks: z.array(Lack) }),
  step('renumber', { renumberings: z.array(Renumbering).readonly() }),
  /** Each part, in base64, is appended to its file. */
  step('upload', { id: checksum, parts: z.array(z.object({ checksum, data: z.string() })) }),
  step('apply', {
    id: checksum,
    rehearsal: z.enum(['required', 'ifPossible', 'none']),
    source: z.string().max(64).optional(),
  }),
]);
export type SyncStep = z.infer<typeof SyncStep>;
export type SyncStepOf<Name extends SyncStep['step']> = Extract<SyncStep, { step: Name }>;

export interface Member {
  readonly node: string;
  readonly names: ServerNames;
  readonly status: ModuleStatus | null;
  /** True if it lacks the module, or has not completed taking it. */
  readonly isNew: boolean;
  /** Whether it has a record of `protect`, which a restored server lacks. */
  readonly hasRecord: boolean;
}

export type Applied =
  | { readonly outcome: 'rehearsed' | 'unrehearsed'; readonly keptIn: string | null }
  | { readonly outcome: 'failed' | 'postponed' | 'impossible'; readonly reason: string };

export interface SyncAnswers {
  readonly describe: Member;
  readonly compare: Difference;
  readonly install: object;
  /** The units that have not started again. */
  readonly renumber: { readonly failed: readonly string[] };
  readonly upload: object;
  readonly apply: Applied;
}

/** Throws HF-SYNC-003 if the server is too old. */
export async function post<T>(
  { agent, cluster }: Servers,
  node: string,
  path: string,
  json: object,
  timeoutMs: number,
): Promise<T> {
  try {
    const answer = cluster.client(node).ask<T>({ method: 'POST', path, json, timeoutMs });
    return await unlessSilent(agent, node, answer);
  } catch (error) {
    const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
    throw isOld ? new HoldfastError('HF-SYNC-003', { node }) : error;
  }
}

export const askStep = <Step extends SyncStep>(servers: Servers, node: string, order: Step) =>
  post<SyncAnswers[Step['step']]>(
    servers,
    node,
    '/sync/step',
    order,
    order.step === 'describe' ? 60_000 : changeMs,
  );
