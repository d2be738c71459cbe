/** Passwords are never copied, so an application that checks those of the server needs them on each. */
import { loginKind, loginSourceKind, type Stock } from '../../core/protection/needs.ts';
import { isWithin, textOf } from '../inspection/places.ts';
import type { Entry } from './usage.ts';

const shadow = '/etc/shadow';
const commonAuth = '/etc/pam.d/common-auth';
const builtIn = /^(?:files|compat|systemd|pam_(?:unix|deny|permit|cap))$/;
/** The names travel with each report. */
const namesMax = 1000;

/** Returns the ordinary users whose homes or mailboxes are in these replicated directories. */
export function residentsOf(dirs: readonly string[]): { name: string; home: string }[] {
  return textOf('/etc/passwd')
    .split('\n')
    .flatMap((line) => {
      const [name = '', , number, , , home = ''] = line.split(':');
      const isOrdinary = Number(number) >= 1000 && Number(number) < 60_000;
      const places = [home, `/var/mail/${name}`];
      return isOrdinary && places.some((path) => isWithin(path, dirs)) ? { name, home } : [];
    });
}

/** Returns the users who have a password here, and those of them whom the application needs. */
function passwordStocks(used: readonly Entry[], dirs: readonly string[]): Stock[] {
  const all = textOf(shadow).match(/^(?!root:)[^:\n]+(?=:[^!*:\n])/gm) ?? [];
  const has = { word: 'has', kind: loginKind, names: all.toSorted().slice(0, namesMax) } as const;
  const hasChecked = used.some(({ path, rule }) => path === shadow && rule === 'identity');
  // Whoever lives in the application's data will log in, even if nobody has done so yet.
  const atHome = residentsOf(dirs).flatMap(({ name, home }) => (isWithin(home, dirs) ? name : []));
  const names = has.names.filter((name) => hasChecked || atHome.includes(name));
  return names.length > 0 ? [has, { ...has, word: 'needs', names }] : [has];
}

/** Returns the name services and PAM modules that have been added, as for LDAP. */
function sourceStocks(used: readonly Entry[]): Stock[] {
  const services = /^passwd:([^#\n]*)/m.exec(textOf('/etc/nsswitch.conf'))?.[1] ?? '';
  const modules =
    textOf(commonAuth)
      .replace(/#.*/g, '')
      .match(/pam_\w+/g) ?? [];
  const all = [...(services.replace(/\[.*?\]/g, '').match(/\w+/g) ?? []), ...modules];
  const names = all.filter((name) => !builtIn.test(name));
  const has = { word: 'has', kind: loginSourceKind, names } as const;
  const isNeeded = used.some(({ path, rule }) => path === commonAuth && rule === 'system');
  return isNeeded ? [has, { ...has, word: 'needs' }] : [has];
}

export const loginStocks = (used: readonly Entry[], dirs: readonly string[]): Stock[] => [
  ...passwordStocks(used, dirs),
  ...sourceStocks(used),
];
