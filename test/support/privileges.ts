/** Provides the option `skip` for tests that need privileges. */
import { missingPrivileges, type Privilege, privileges } from '../../src/lab/privileges.ts';

/** Returns the reason why a test that needs these privileges cannot run here, or false if it can. */
export function lacks(...needed: readonly Privilege[]): string | false {
  const missing = missingPrivileges().filter((name) => needed.includes(name));
  if (missing.length === 0) return false;
  return `this process may not use ${new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(missing)}`;
}

export const lacksForLab = (): string | false => lacks(...privileges);
