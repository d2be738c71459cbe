/** Decides which server of a mirror keeps the application when its module is removed. */
import { isAutomaticPrimary } from '../contract/primary.ts';
import { HoldfastError } from '../errors.ts';
import type { ServerState } from './local-server.ts';
import type { Ending, ProtectRecord } from './record.ts';

/** @deprecated Use `isAutomaticPrimary` of contract/primary.ts. */
export const isPrimary = ({ status }: ServerState): boolean => isAutomaticPrimary(status);

/** `states` are those of the servers that answer. Throws HF-PROTECT-032 if another one may have newer data. */
export function endingOf(
  { id, plan }: Pick<ProtectRecord, 'id' | 'plan'>,
  states: readonly ServerState[],
): Ending {
  const { module, mode, servers } = plan;
  const members = states.filter(({ record }) => record?.id === id);
  const decided = members.find(({ record }) => record?.ending)?.record?.ending;
  if (decided) return decided;
  if (mode === 'farm') return { keeper: null, copy: 'stays' };
  const [first = ''] = servers;
  const isDone = members.some(({ record }) => record?.isDone);
  // A server that has never had a copy may know the record of an earlier mirror of this name.
  const [newest] = members
    .flatMap(({ status }) =>
      isDone || status?.pair?.copy !== 'none' ? (status?.pair?.record ?? []) : [],
    )
    .toSorted((a, b) => b.incarnation - a.incarnation || b.epoch - a.epoch);
  const last = newest?.primary ?? (isDone ? null : first);
  const absent = servers.find((name) => members.every(({ node }) => node !== name));
  const mayBeAhead =
    absent !== undefined && (last === absent || newest?.inSync.includes(absent) === true);
  if (mayBeAhead && states.every(({ node }) => node !== absent)) {
    throw new HoldfastError('HF-PROTECT-032', { node: absent, module });
  }
  // A server that answers, but has no such module, has gone on without this one.
  const keeper = mayBeAhead ? absent : last;
  if (keeper !== first || (isDone && absent === first)) return { keeper, copy: 'stays' };
  return { keeper, copy: isDone || absent !== undefined ? 'quarantined' : 'deleted' };
}
