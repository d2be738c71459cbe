/** Translates the events of a mirror's engine into sentences. It makes no decisions. */
import { getSystemErrorMap } from 'node:util';
import { bytesText } from '../../../config/values.ts';
import { HoldfastError } from '../../../errors.ts';
import { systemErrorText } from '../../../errors/words.ts';
import type { EngineAnswer } from './process.ts';

const count = (values: EngineAnswer, key: string): string => values[key] ?? '?';

/**
 * Returns why only the operator can bring the two copies together, or null if that is not the case.
 */
export function apartError(
  module: string,
  node: string,
  values: EngineAnswer,
  isManualPrimary = false,
  self = 'this server',
): HoldfastError | null {
  // In an automatic mirror, the arbiter soon ends an old epoch.
  if (isManualPrimary && values['reason'] === 'epoch') {
    return new HoldfastError('HF-MIRROR-062', { module, node, self });
  }
  // Only the primary compares and counts. The other server just receives the reason.
  if (values['state'] !== 'refused') return null;
  if (values['common'] === undefined) {
    return values['reason'] === 'older'
      ? new HoldfastError('HF-MIRROR-064', { module, self })
      : null;
  }
  const common = count(values, 'common');
  const own = count(values, 'source_more');
  const other = count(values, 'target_more');
  switch (values['reason']) {
    case 'fork':
      return new HoldfastError('HF-MIRROR-016', { module, node, own, other, common });
    case 'behind':
      return new HoldfastError('HF-MIRROR-017', { module, node, other });
    case 'older':
      return new HoldfastError(isManualPrimary ? 'HF-MIRROR-061' : 'HF-MIRROR-060', {
        module,
        node,
        self,
      });
    case 'unrelated':
      return new HoldfastError('HF-MIRROR-018', { module, node });
    default:
      return null;
  }
}

/**
 * Returns the text of an event that is reported to operators with an error code, or null for other
 * events.
 */
export function toldText(module: string, event: string, values: EngineAnswer): string | null {
  // A quarantine folder without files only lists the parts of files that were changed to match the
  // primary.
  if (event === 'quarantined' && values['files'] !== '0') {
    const folder = count(values, 'folder');
    const told = { module, files: count(values, 'files'), folder };
    // This is only a warning: the files are kept, and nothing has to be done.
    return new HoldfastError('HF-MIRROR-019', told).line('warning');
  }
  if (event !== 'took_back') return null;
  const told = { module, epoch: count(values, 'epoch'), lsn: count(values, 'lsn') };
  return new HoldfastError('HF-MIRROR-020', told).line();
}

/**
 * Returns a text such as `resynchronisation 7 done (dirty, after change 120): 12 MiB sent, 13 MiB
 * read`.
 */
function resyncText(values: EngineAnswer): string {
  const { run = '?', state = '?', kind, common, sent, read } = values;
  const of = [kind, common === undefined ? undefined : `after change ${common}`];
  const how = of.filter((part) => part !== undefined).join(', ');
  const done = [
    sent === undefined ? undefined : `${bytesText(Number(sent))} sent`,
    read === undefined ? undefined : `${bytesText(Number(read))} read`,
  ].filter((part) => part !== undefined);
  const figures = done.length === 0 ? '' : `: ${done.join(', ')}`;
  return `resynchronisation ${run} ${state}${how === '' ? '' : ` (${how})`}${figures}`;
}

/** The engines' reasons for not being connected, in words for the operators of both servers. */
const reasons: Readonly<Record<string, string>> = {
  set: 'it belongs to another mirror or cluster',
  version: 'the versions of the two engines are too far apart, so update the older server',
  epoch: 'the copy has data of a newer epoch',
  role: 'it is not a secondary',
  history: 'the copy lacks changes that the primary no longer keeps',
  fork: 'both servers accepted changes while they were disconnected',
  behind: 'the copy has changes that the primary lacks',
  older: 'the copy has confirmed changes that the primary has lost',
  unrelated: 'the two copies have no common history',
  state: 'the copy has failed',
  volumes: 'it has a different number of directories',
  stop: 'it was stopped',
  journal: 'the journal of the copy cannot be written',
  apply: 'a change cannot be applied to the copy',
  protocol: 'the two engines did not understand each other',
};

/** ENOTRECOVERABLE, which Node.js does not name. A copy fails with it if it has broken an invariant. */
export const invariantErrno = 131;

export function reasonText(reason: string): string {
  return reasons[reason] ?? reason;
}

/**
 * Describes the errno and call of an event, such as `fdatasync: i/o error`. Empty if there was no
 * error.
 */
export function errnoText({ errno = '0', call }: EngineAnswer): string {
  if (errno === '0') return '';
  if (Number(errno) === invariantErrno) {
    return `an internal check has failed${call === undefined ? '' : ` (${call})`}`;
  }
  const text = getSystemErrorMap().get(-Number(errno))?.[1] ?? systemErrorText(Number(errno));
  return call === undefined ? text : `${call}: ${text}`;
}

/** Returns a text such as `refused: it is not a secondary` or `lost: connection reset by peer`. */
export function peerText(values: EngineAnswer): string {
  const { state = 'unknown', reason = '' } = values;
  return [state, reasonText(reason), errnoText(values)].filter((text) => text !== '').join(': ');
}

/** Describes how other programs changed the directories. */
function changedText(values: EngineAnswer, how: string): string {
  const { everything, role } = values;
  const what =
    everything === '1'
      ? `files were changed ${how}`
      : `${count(values, 'files')} files and ${count(values, 'folders')} directories were changed ${how}`;
  return role === 'prim'
    ? `${what}: the other server receives the changes`
    : `${what}: they are replaced with what the primary has`;
}

/** Describes any event for the journal. */
export function eventText(name: string, values: EngineAnswer): string {
  switch (name) {
    case 'peer':
      return peerText(values);
    case 'resync':
      return resyncText(values);
    case 'insync':
      return 'in sync';
    case 'rolled_back':
      return `rolled back: ${count(values, 'files')} files may have had changes that only this server had`;
    case 'quarantined':
      return `what was rolled back is listed in the quarantine ${count(values, 'folder')}`;
    case 'changed_meanwhile':
      return changedText(values, 'while the module was stopped');
    case 'bypassed':
      return changedText(values, 'past the replication');
    case 'applied_to_end':
      return `applied up to change ${count(values, 'lsn')}, the last one received`;
    default: {
      const text = values['text'] ?? name;
      const error = errnoText(values);
      return error === '' ? text : `${text}: ${error}`;
    }
  }
}
