/** Reads the values of `<backup>`, which `holdfast backup set` takes as well. */
import { resolve } from 'node:path';

const countedRules = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'];
const daysIn: Readonly<Record<string, number>> = { d: 1, w: 7, mo: 31, y: 365 };

export const keepForm =
  'an age such as 48h or 30d, counts such as "hourly=24 daily=7 monthly=12", or "all"';

/** An age in `m` is refused, because that means months to restic and minutes to Holdfast. */
function ruleIn(word: string): readonly [rule: string, value: string] | null {
  const [, age, unit = 'h'] = /^(?:within=)?([1-9]\d{0,4})([hdwy]|mo)$/.exec(word) ?? [];
  const days = daysIn[unit];
  if (age !== undefined) return ['within', days ? `${Number(age) * days}d` : `${age}h`];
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
