/** Decides whether a change of a module may be applied on several servers, or on none of them. */
import { type ErrorRecord, HoldfastError, messageOf } from '../../errors.ts';

/** The answer of one node: either `result` or `failure` is set. */
export interface NodeAnswer<T> {
  /** The name of the node, or an empty string for this one. */
  readonly node: string;
  readonly result: T | undefined;
  readonly failure: { readonly cause: unknown } | null;
}

/** Several errors of one order, for example all errors of a configuration. */
export class ManyErrors extends Error {
  readonly records: readonly ErrorRecord[];

  constructor(records: readonly ErrorRecord[]) {
    super(`${records.length} errors`);
    this.records = records;
  }
}

export interface Verdict<T> {
  /** The servers that would refuse the change. If there are any, it must not be applied anywhere. */
  readonly refusing: readonly NodeAnswer<T>[];
  readonly silent: readonly NodeAnswer<T>[];
  /** True if some servers would change while others that do not answer keep the old version. */
  readonly isDivided: boolean;
}

/**
 * Judges the answers of servers that were asked whether they would accept a change. Servers of a farm with different
 * virtual IPs, or of a mirror with different directories, could not work together.
 */
export function judge<T>(checked: readonly NodeAnswer<T>[]): Verdict<T> {
  const refusing = checked.filter(({ failure }) => kindOf(failure) === 'refused');
  const silent = checked.filter(({ failure }) => kindOf(failure) === 'silent');
  const willing = checked.some(({ failure }) => failure === null);
  return { refusing, silent, isDivided: willing && refusing.length === 0 && silent.length > 0 };
}

/** The exit code of all errors which mean that a server does not answer. */
const unavailable = 69;

function kindOf(failure: NodeAnswer<unknown>['failure']): 'none' | 'silent' | 'refused' {
  if (failure === null) return 'none';
  const { cause } = failure;
  if (!(cause instanceof HoldfastError)) return 'refused';
  if (cause.exit === unavailable) return 'silent';
  // A server without the module cannot have a different configuration of it.
  return cause.code === 'HF-AGENT-003' ? 'none' : 'refused';
}

export function recordsOf(cause: unknown): readonly ErrorRecord[] {
  if (cause instanceof ManyErrors) return cause.records;
  if (cause instanceof HoldfastError) return [cause.toRecord()];
  const reason = messageOf(cause);
  return [new HoldfastError('HF-API-005', { reason }).toRecord()];
}
