/** Chooses the backup that `--at` means, and says how that was understood. */
import { duration } from '../config/values.ts';
import { HoldfastError } from '../errors.ts';
import { parseTime, zonedTime } from './human-time.ts';

interface Dated {
  readonly id: string;
  readonly wallMs: number;
}

export interface Choice<Backup> {
  readonly backup: Backup;
  /** One or two sentences for the operator, without a line break at the end. */
  readonly echo: string;
}

export const atOption = [
  '--at <time>',
  'use the last backup up to this time, such as 14:02, "2h ago" or 2026-03-04, or the one with this id',
] as const;

/**
 * Returns the backup with an id, the `latest`, or the last one that is not newer than a time. Only
 * its id chooses a backup for which `needsId` is true. Throws HF-BACKUP-301 to -306.
 */
export function chooseBackup<Backup extends Dated>(
  backups: readonly Backup[],
  text: string,
  { module, nowMs }: { readonly module: string; readonly nowMs: number },
  needsId: (backup: Backup) => boolean = () => false,
): Choice<Backup> {
  const using = ({ id, wallMs }: Backup): string =>
    `Using backup ${id.slice(0, 8)} of ${zonedTime(wallMs)} (${duration(nowMs - wallMs)} ago).`;
  const word = text.trim().toLowerCase();
  const [named, another] = backups.filter(({ id }) => id.startsWith(word));
  const isDate = named === undefined && /^20\d\d(?:0[1-9]|1[0-2])[0-3]\d$/.test(word);
  if (/^[\da-f]{8,64}$/.test(word) && !isDate) {
    if (named === undefined || another !== undefined)
      throw new HoldfastError('HF-BACKUP-306', { module, id: word });
    return { backup: named, echo: using(named) };
  }
  const untilMs = word === 'latest' ? Infinity : parseTime(text, nowMs);
  const all = backups.filter((one) => !needsId(one)).sort((a, b) => a.wallMs - b.wallMs);
  const [oldest] = all;
  if (oldest === undefined) throw new HoldfastError('HF-BACKUP-304', { module });
  const backup = all.findLast(({ wallMs }) => wallMs <= untilMs);
  if (backup === undefined) {
    const times = { time: zonedTime(untilMs), oldest: zonedTime(oldest.wallMs) };
    throw new HoldfastError('HF-BACKUP-305', { module, ...times });
  }
  const meaning = word === 'latest' ? '' : `"${text.trim()}" means ${zonedTime(untilMs)}. `;
  return { backup, echo: meaning + using(backup) };
}
