/** Refuses command lines for backups that the parser would misunderstand. */
import { parseTime } from '../backup/human-time.ts';
import { HoldfastError } from '../errors.ts';

function isTime(text: string, nowMs: number): boolean {
  try {
    parseTime(text, nowMs);
    return true;
  } catch (error) {
    // A time in the future was still meant as a time.
    return error instanceof HoldfastError && error.code !== 'HF-BACKUP-301';
  }
}

/** Throws HF-CLI-021 or -022. */
export function refuseBackupSlips(args: readonly string[], nowMs: number): void {
  // The parser would suggest `restart`, which ends an application that still has deleted files open.
  if (args[0] === 'restore') throw new HoldfastError('HF-CLI-021');
  const own = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  if (own[0] !== 'backup' || !own.includes('--at')) return;
  // In `--at 2026-03-04 14:02`, the day alone would choose the backup, and the rest be a path.
  const [first = '', ...rest] = own.slice(own.indexOf('--at') + 1);
  const time = rest
    .map((_, last) => [first, ...rest.slice(0, last + 1)].join(' '))
    .findLast((text) => isTime(text, nowMs));
  if (time !== undefined) throw new HoldfastError('HF-CLI-022', { time, first });
}
