/** Passwords are never copied, so an application that checks those of the server needs them on each. */
import { loginKind, type Stock } from '../../core/protection/needs.ts';
import { textOf } from '../inspection/places.ts';
import type { Entry } from './usage.ts';

const shadow = '/etc/shadow';
/** The names travel with each report. */
const namesMax = 1000;

/** Returns the users who have a password here, and says whether the application needs them. */
export function loginStocks(used: readonly Entry[]): Stock[] {
  const all = textOf(shadow).match(/^(?!root:)[^:\n]+(?=:[^!*:\n])/gm) ?? [];
  const has = { word: 'has', kind: loginKind, names: all.toSorted().slice(0, namesMax) } as const;
  const isNeeded = used.some(({ path, rule }) => path === shadow && rule === 'identity');
  return isNeeded ? [has, { ...has, word: 'needs' }] : [has];
}
