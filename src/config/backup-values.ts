/** Reads the values of `<backup>`, which `holdfast backup set` takes as well. */
import { resolve } from 'node:path';

const countedRules = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'];

export const keepForm =
  'an age such as 48h or 30d, counts such as "hourly=24 daily=7 monthly=12", or "all"';

/** A lone `m` is refused, because that means months to restic and minutes to Holdfast. */
function ageIn(word: string): string | null {
  const form = /^(?:(\d{1,5})y)?(?:(\d{1,5})mo?)?(?:(\d{1,5})w)?(?:(\d{1,5})d)?(?:(\d{1,5})h)?$/;
  const counts = /^\d+m$/.test(word) ? null : form.exec(word);
  const [years = 0, months = 0, weeks = 0, days = 0, hours = 0] =
    counts?.slice(1).map((count) => Number(count ?? 0)) ?? [];
  const allDays = years * 365 + months * 31 + weeks * 7 + days;
  const age = hours > 0 ? `${allDays * 24 + hours}h` : `${allDays}d`;
  return /^[1-9]\d{0,4}\D/.test(age) ? age : null;
}

function ruleIn(word: string): readonly [rule: string, value: string] | null {
  const age = ageIn(word.replace(/^within=/, ''));
  if (age !== null) return ['within', age];
  const [, rule = 'last', count] = /^(?:([a-z]+)=)?([1-9]\d{0,5})$/.exec(word) ?? [];
  return count !== undefined && countedRules.includes(rule) ? [rule, count] : null;
}

/** Returns "all", or restic's rules as in "within=2d daily=14". Returns null for anything else. */
export function parseKeep(text: string): string | null {
  const plain = text.trim().toLowerCase();
  if (plain === 'all') return plain;
  const rule = `(${countedRules.join('|')}|within)`;
  const pair = new RegExp(`${rule}[\\s=:]+(\\d\\w*)|(\\d+)\\s*${rule}(?!\\s*[=:])`, 'g');
  const words = plain
    .replaceAll('--keep-', '')
    .replace(/(\d)\s*(hour|day|week|year)s?\b/g, (_, last, unit: string) => `${last}${unit[0]}`)
    .replace(/(\d)\s*months?\b/g, '$1mo')
    .replace(pair, '$1$4=$2$3')
    .match(/[^\s,;]+/g);
  if (words === null) return null;
  const rules = new Map(words.map(ruleIn).filter((one) => one !== null));
  if (rules.size < words.length) return null;
  const given = ['within', ...countedRules].filter((name) => rules.has(name));
  return given.map((name) => `${name}=${rules.get(name)}`).join(' ');
}

export const repositoryForm =
  'an absolute path, or a location of restic such as sftp:HOST:/PATH or s3:HOST/BUCKET, without a password';

/** Returns the location of a repository in one spelling, or null if restic would not take it. */
export function parseRepository(text: string): string | null {
  const location = text.trim().replace(/^local:/, '');
  if (/\p{Cc}|:\/\/[^/@]*:.*@/u.test(location)) return null;
  if (location.startsWith('/')) return resolve(location);
  const isRemote = /^(?:sftp|rest|s3|swift|b2|azure|gs|rclone):[^\s-]/.test(location);
  return isRemote ? location.replace(/(?<=[^:/])\/+$/, '') : null;
}

export const isLocalRepository = (location: string): boolean => location.startsWith('/');
