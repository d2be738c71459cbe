/** Tells how far a link or a setting counts that an unprivileged account can change. All calls block. */
import { lstatSync, readlinkSync, type Stats } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { localAccounts } from '../../system/accounts.ts';
import { isRootOnly, readRegular } from '../../system/safe-path.ts';
import { leadsTo, orNull } from '../places.ts';
import { stepsTo } from './learned.ts';

export const linksMax = 40;
const certificateMax = 1 << 18;

const statOf = (path: string): Stats | null => orNull(() => lstatSync(path));

/** Returns the owner of a path, or else of the nearest folder above it that is not root's. */
export const controllerOf = (path: string): number | undefined =>
  stepsTo(path)
    .map((one) => statOf(one)?.uid ?? 0)
    .findLast((uid) => uid !== 0);

/** Returns true if every user can read what a path leads to. */
export function isPublic(path: string): boolean {
  const real = leadsTo(path);
  return stepsTo(real).every((one) => (statOf(one)?.mode ?? 0) & (one === real ? 0o4 : 0o1));
}

/** Returns true for what a user owns, or may read as a member of its group. */
export function isGivenTo(uid: number | undefined, path: string): boolean {
  const stat = statOf(leadsTo(path));
  if (stat === null || !uid) return false;
  if (stat.uid === uid) return true;
  if (stat.gid === 0 || (stat.mode & 0o040) === 0) return false;
  const user = localAccounts('user').find(({ number }) => number === uid);
  const group = localAccounts('group').find(({ number }) => number === stat.gid);
  return user?.gid === stat.gid || (group?.members ?? []).some((one) => one === user?.name);
}

/** A key counts only if it is no secret anyway. */
function isCertificate(path: string): boolean {
  const text = orNull(() => readRegular(leadsTo(path), certificateMax).toString()) ?? '';
  const isReadable = ((statOf(leadsTo(path))?.mode ?? 0) & 0o004) !== 0;
  return (
    text.startsWith('-----BEGIN ') &&
    (text.includes(' KEY-') ? isPublic(path) : isReadable && text.includes('CERTIFICATE-'))
  );
}

/** Returns true if whoever controls `origin` has been given the file, or if it is a certificate. */
export const isMeantFor = (origin: string, path: string): boolean =>
  isGivenTo(controllerOf(origin), path) || isCertificate(path);

/** Returns false if a user has written a path into a file, but could not read it. */
export const mayName = (file: string, path: string): boolean =>
  isRootOnly(file) || isPublic(path) || isMeantFor(file, path);

/** A link in a user's folder is that user's, who can rename it. `link` has no link above it. */
export const mayLead = (link: string, target: string): boolean =>
  (statOf(link)?.uid === 0 && isRootOnly(dirname(link))) || isMeantFor(link, target);

/** Returns true if a user's link on the way leads to something that is not meant for that user. */
export function isMisleading(path: string, hops = 0): boolean {
  for (const link of stepsTo(path)) {
    const text = orNull(() => readlinkSync(link));
    if (text === null) continue;
    const target = resolve(dirname(link), text);
    if (hops > linksMax || !mayLead(link, target)) return true;
    return isMisleading(target + path.slice(link.length), hops + 1);
  }
  return false;
}

/** Without fs.protected_hardlinks, a user can give a second name to a file that it cannot read. */
export function isForeignHardLink(path: string, stat: Stats): boolean {
  if (!stat.isFile() || stat.nlink === 1 || (stat.mode & 0o004) !== 0) return false;
  return !isRootOnly(dirname(path)) && stat.uid !== statOf(dirname(path))?.uid;
}
