/** Removes a module of `protect` from its servers, on request or after a failure. */
import { isAutomaticPrimary } from '../contract/primary.ts';
import type { Unprotected } from '../contract/protect.ts';
import { HoldfastError } from '../errors.ts';
import { endingOf } from './ending.ts';
import type { ServerState } from './local-server.ts';
import type { ProtectRecord } from './record.ts';
import { ask, type Team } from './servers.ts';

export interface Undone extends Unprotected {
  /** The servers that did not answer. */
  readonly silent: readonly string[];
}

export async function undo(team: Team, record: ProtectRecord, force: boolean): Promise<Undone> {
  const { module, servers } = record.plan;
  const answers = await Promise.all(
    servers.map((node) => ask(team, node, { step: 'state', module }).catch(() => null)),
  );
  const silent = servers.filter((_, at) => answers[at] === null);
  if (silent.length > 0 && !force)
    throw new HoldfastError('HF-PROTECT-031', { node: silent.join(', '), module });
  const before = answers.filter((state) => state !== null);
  // systemd would start the application, and knows nothing of the restore.
  if (!force && before.some(({ isHalfRestored }) => isHalfRestored))
    throw new HoldfastError('HF-BACKUP-401', { module });
  const short = force ? undefined : before.find(({ shortage }) => shortage !== undefined);
  if (short?.shortage)
    throw new HoldfastError('HF-VOLUME-004', { ...short.shortage, node: short.node });
  // A refusal must come while the application still runs.
  endingOf(record, before);
  const isMember = (state: ServerState): boolean => state.record?.id === record.id;
  const stopped: ServerState[] = [];
  // A secondary that still ran would take over.
  for (const state of before.toSorted(
    (a, b) => Number(isAutomaticPrimary(a.status)) - Number(isAutomaticPrimary(b.status)),
  )) {
    stopped.push(isMember(state) ? await ask(team, state.node, { step: 'stop', module }) : state);
  }
  const ending = endingOf(record, stopped);
  const leading = ending.keeper ?? servers[0];
  const nodes = stopped
    .filter(isMember)
    .map(({ node }) => node)
    .toSorted((a, b) => Number(b === leading) - Number(a === leading));
  // A full disk, which may be the very failure, must not keep the application from starting again.
  await Promise.allSettled(
    nodes.map((node) => ask(team, node, { step: 'decide', module, ending })),
  );
  const notes: string[] = [];
  for (const node of nodes)
    notes.push(...(await ask(team, node, { step: 'release', module, ending })).notes);
  notes.push(
    ...silent.map((node) => `Run \`holdfast unprotect ${module}\` on ${node} when it is back.`),
  );
  return { changed: true, module, server: ending.keeper, notes, silent };
}
