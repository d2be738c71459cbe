/** The paths of a module that an administrator has allowed to be copied. Nothing here touches a disk. */
import { dirname } from 'node:path';
import * as z from 'zod';
import { outermostOf, stepsTo } from '../machine/observation/learned.ts';
import { isAccessSetting, isCommonFolder } from '../machine/observation/rules.ts';

const paths = z.array(z.string().startsWith('/')).readonly();

/**
 * A plan or `sync` has `shown` some paths, and an administrator has `named` others. A user may have
 * chosen those that are `inherited` from a version before 0.4.0, so they count only for as long as
 * the module has another reason to compare them. All three lists only grow.
 */
export const Approval = z.object({ shown: paths, named: paths, inherited: paths.optional() });
export type Approval = z.infer<typeof Approval>;

export const joined = (...all: readonly (Partial<Approval> | undefined)[]): Approval => ({
  shown: outermostOf(all.flatMap((one) => one?.shown ?? [])).sort(),
  named: [...new Set(all.flatMap((one) => one?.named ?? []))].sort(),
  inherited: outermostOf(all.flatMap((one) => one?.inherited ?? [])).sort(),
});

/** Returns true if a path has the name of a certificate or of its key. */
export const isRenewable = (path: string): boolean => /\.(?:pem|crt|cer|key)$/.test(path);

/** Each renewal writes a certificate and its key under the next number, as in archive/NAME/cert2.pem. */
const seriesOf = (path: string): string =>
  isRenewable(path) && !isCommonFolder(dirname(path)) ? path.replace(/\d+(?=\.\w+$)/, '\0') : path;

/** Returns a test for whether a path may be copied. */
export function allowedBy({ shown, named, inherited = [] }: Approval): (path: string) => boolean {
  const ordinary = new Set([...shown, ...named, ...inherited].map(seriesOf));
  // Whoever names /etc has not thought of /etc/sudoers.
  const access = new Set(named.filter(isAccessSetting));
  return (path) =>
    isAccessSetting(path)
      ? stepsTo(path).some((one) => access.has(one))
      : stepsTo(path).some((one) => ordinary.has(seriesOf(one)));
}
