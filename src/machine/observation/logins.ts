/** Tells what an application that serves the server's own users needs on each server. */
import {
  loginKind,
  loginSourceKind,
  shellKind,
  type Stock,
  stocksOf,
} from '../../core/protection/needs.ts';
import { localAccounts } from '../../system/accounts.ts';
import { isWithin, textOf } from '../places.ts';
import { type Entry, wasRead } from './usage.ts';

const shadow = '/etc/shadow';
const commonAuth = '/etc/pam.d/common-auth';
const shells = '/etc/shells';
const builtIn = /^(?:files|compat|systemd|pam_(?:unix|deny|permit|cap))$/;
/** The names travel with each report. */
const namesMax = 1000;

/** Returns the ordinary users whose homes or mailboxes are in these replicated directories. */
export function residentsOf(dirs: readonly string[]) {
  return localAccounts('user').flatMap(({ name, number, home }) => {
    const isOrdinary = number >= 1000 && number < 60_000;
    const places = [home, `/var/mail/${name}`].filter((path) => isWithin(path, dirs));
    return isOrdinary && places.length > 0 ? { name, home, places } : [];
  });
}

/** Returns the users who have a password here, and those of them whom the application needs. */
function passwordStocks(used: readonly Entry[], dirs: readonly string[]): Stock[] {
  const all = textOf(shadow).match(/^(?!root:)[^:\n]+(?=:[^!*:\n])/gm) ?? [];
  const names = all.toSorted().slice(0, namesMax);
  // Whoever lives in the application's data will log in, even if nobody has done so yet.
  const atHome = residentsOf(dirs).flatMap(({ name, home }) => (isWithin(home, dirs) ? name : []));
  const needed = wasRead(used, shadow) ? names : names.filter((name) => atHome.includes(name));
  return stocksOf(loginKind, names, needed);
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
  return stocksOf(loginSourceKind, names, wasRead(used, commonAuth) ? names : []);
}

/** An FTP server admits only users whose shell is listed. Packages add their own to that list. */
function shellStocks(used: readonly Entry[]): Stock[] {
  const names = textOf(shells).match(/^\/\S+/gm) ?? [];
  const users = wasRead(used, shells) ? localAccounts('user') : [];
  return stocksOf(
    shellKind,
    names,
    names.filter((name) => users.some(({ shell }) => shell === name)),
  );
}

export const loginStocks = (used: readonly Entry[], dirs: readonly string[]): Stock[] => [
  ...passwordStocks(used, dirs),
  ...sourceStocks(used),
  ...shellStocks(used),
];
