/** The keys of traits, by which servers compare them whatever people are shown. */
import { fill, type Placeholders } from '../../messages/placeholders.ts';
import { reason, type Why } from '../../messages/reason.ts';
import { sentenceOf, wording, type Wording } from '../../messages/wording.ts';
import type { Trait } from './types.ts';

/**
 * Each key as text. Never change one: 0.2.0 compares these, and the ids of accepted risks are
 * computed from them. What people read is in messages/wording.ts, under the same names.
 */
const identifiers = {
  unitTrait: 'the unit {unit}',
  accountTrait: 'the user and group number of {user}',
  fileTrait: 'the file {path}',
  directoryTrait: 'the directory {path}',
  firewallTrait: 'the firewall for port {port} of {addr}',
} as const satisfies Partial<Record<keyof Wording, string>>;

type TraitKind = keyof typeof identifiers;

export function trait<Kind extends TraitKind>(
  kind: Kind,
  subject: Readonly<Record<Placeholders<(typeof identifiers)[Kind]>, string | number>>,
  value: string,
  blocksSwap = false,
): Trait {
  const key = { code: kind, values: subject };
  return { name: fill(identifiers[kind], subject), value, blocksSwap, key };
}

/** Returns what people call a trait. */
export function traitText({ key, name }: Pick<Trait, 'key' | 'name'>): string {
  return key !== undefined && wording.has(key.code) ? sentenceOf(key) : name;
}

/** Describes a server's value beside another one's. A checksum would tell people nothing. */
export function valueText(own: Partial<Trait>, other: Partial<Trait>): Why {
  const { value, modifiedWallMs } = own;
  if (value === undefined) return reason('absent');
  if (modifiedWallMs !== undefined && other.value === undefined) return 'present';
  const lead = (modifiedWallMs ?? Number.NaN) - (other.modifiedWallMs ?? Number.NaN);
  // If only one of them is executable, the values say so.
  const hasSameContent = value.split(' (')[0] === other.value?.split(' (')[0];
  if (hasSameContent || Number.isNaN(lead) || lead === 0) return value;
  return lead > 0 ? 'newer' : 'older';
}

/** Returns whether the value of a trait depends on this file. */
export function covers(key: Trait['key'], file: string): boolean {
  const { path, unit } = key?.values ?? {};
  if (typeof path === 'string') return file === path || file.startsWith(`${path}/`);
  return (
    typeof unit === 'string' && file.split('/').some((name) => [unit, `${unit}.d`].includes(name))
  );
}
