/** Provides the option `skip` for tests that need privileges. */
import { spawnSync } from 'node:child_process';
import { nobodyAccount } from '../../src/system/accounts.ts';
import { missingPrivileges, type Privilege, privileges } from '../../src/lab/privileges.ts';

/** Returns the reason why a test that needs these privileges cannot run here, or false if it can. */
export function lacks(...needed: readonly Privilege[]): string | false {
  const missing = missingPrivileges().filter((name) => needed.includes(name));
  if (missing.length === 0) return false;
  return `this process may not use ${new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(missing)}`;
}

export const lacksForLab = (): string | false => lacks(...privileges);

/** As root, Holdfast sends alerts under another account, which a root without capabilities cannot switch to. */
export function lacksOtherUsers(): string | false {
  if (process.getuid?.() !== 0) return false;
  const { error } = spawnSync('true', { cwd: '/', ...nobodyAccount() });
  return error !== undefined && 'this process is root, but may not switch to another user';
}
