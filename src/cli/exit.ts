/**
 * The exit codes of `holdfast`, and the format of errors. Only `status -q` returns the state of a module, with
 * the codes 0 to 4 of SafeKit. Every error has a code of 64 or higher there, so that it cannot be mistaken for a
 * state.
 */
import { CommanderError } from 'commander';
import { ManyErrors } from '../cluster/modules/all-or-none.ts';
import { type ErrorRecord, HoldfastError, stackOf } from '../errors.ts';
import type { ModuleState } from '../contract/agent.ts';
import { manualEntry } from '../system/manual.ts';
import type { Io } from './io.ts';

export const exitCodes = {
  done: 0,
  failed: 1,
  badConfig: 2,
  differs: 3,
  busy: 4,
  usage: 64,
  unavailable: 69,
  internal: 70,
  noView: 125,
} as const;

/** The meaning of each code, for the reference documentation. */
export const exitMeanings: readonly (readonly [number, string])[] = [
  [exitCodes.done, 'done'],
  [exitCodes.failed, 'refused or failed; the error message gives the reason'],
  [exitCodes.badConfig, 'a configuration has errors; all of them are printed'],
  [exitCodes.differs, '`verify` found differences'],
  [exitCodes.busy, '`farm drain` ended while the server still had connections'],
  [exitCodes.usage, 'the command line is not valid'],
  [exitCodes.unavailable, 'the agent, or the node named by -H, does not answer'],
  [exitCodes.internal, 'an internal error; with `status -q`, any other error'],
  [
    exitCodes.noView,
    '`backup exec` or `backup open` failed itself; otherwise the code is that of its command',
  ],
];

/** The exit codes of SafeKit's `state -q`. */
export const stateCodes: Readonly<Record<ModuleState, number>> = {
  STOP: 0,
  WAIT: 1,
  ALONE: 2,
  UP: 2,
  PRIM: 3,
  SECOND: 4,
};

/** Returns the exit code for an error. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) {
    return error.exitCode === 0 ? exitCodes.done : exitCodes.usage;
  }
  if (error instanceof ManyErrors) {
    const isBad = error.records.some(({ code }) => code.startsWith('HF-CONFIG-'));
    return isBad ? exitCodes.badConfig : exitCodes.failed;
  }
  if (!(error instanceof HoldfastError)) return exitCodes.internal;
  return error.code.startsWith('HF-CONFIG-') ? exitCodes.badConfig : error.exit;
}

/** Returns the exit code for an error of `status -q`, where 1 to 4 stand for states. */
export function quietExitCodeOf(error: unknown): number {
  const code = exitCodeOf(error);
  return code >= exitCodes.usage ? code : exitCodes.internal;
}

/** Formats an error on two lines: what is wrong, and what can be done about it. */
export function errorLines(record: ErrorRecord): string {
  const at = record.file === undefined ? '' : `${record.file}:${record.line ?? 0}: `;
  const hint = record.hint === '' ? '' : `hint: ${record.hint}\n`;
  return `error[${record.code}] ${at}${record.message}\n${hint}`;
}

/** Formats a warning in the same way. */
export function warningLines(record: ErrorRecord): string {
  return errorLines(record).replace(/^error/, 'warning');
}

/**
 * Converts an error to records. An unexpected error keeps its stack, because it is a bug in this
 * program.
 */
export function recordsOf(error: unknown): readonly ErrorRecord[] {
  if (error instanceof ManyErrors) return error.records;
  if (error instanceof HoldfastError) return [error.toRecord()];
  const reason = stackOf(error);
  return [new HoldfastError('HF-API-005', { reason }).toRecord()];
}

/**
 * Returns the JSON form: `error` is the first error, and `errors` lists all of them if there are
 * several.
 */
export function jsonOf(error: unknown): {
  readonly error: ErrorRecord | undefined;
  readonly errors?: readonly ErrorRecord[];
} {
  const records = recordsOf(error);
  return { error: records[0], ...(records.length > 1 ? { errors: records } : {}) };
}

function usageError({ code, message }: CommanderError): HoldfastError {
  const isBare = code === 'commander.help';
  const reason = isBare ? 'a command is missing' : message.replace(/^error: /, '');
  return new HoldfastError('HF-CLI-018', { reason: reason.replace(/\s+/g, ' ') });
}

/** Reports an error on stderr, as JSON if the command was run with --json. */
export function reportError(io: Io, error: unknown, json: boolean): void {
  if (error instanceof CommanderError) {
    // Without --json, commander has already printed the error. A request for help is not an error.
    if (json && error.exitCode !== 0) io.err(`${JSON.stringify(jsonOf(usageError(error)))}\n`);
    return;
  }
  io.err(json ? `${JSON.stringify(jsonOf(error))}\n` : recordsOf(error).map(errorLines).join(''));
  const last = recordsOf(error).at(-1);
  // Scripts read what they have always read.
  if (io.tty && !json && last !== undefined) io.err(`manual: ${manualEntry(last.code)}\n`);
}

/** @deprecated Import from ../cluster/modules/all-or-none.ts. */
export { ManyErrors } from '../cluster/modules/all-or-none.ts';
