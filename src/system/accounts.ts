/** The accounts under which the processes without root run. */
import { readFileSync } from 'node:fs';

export interface Account {
  readonly uid: number;
  readonly gid: number;
}

/** Debian and systemd leave the numbers from 61,100 on unused, so no other program runs under them. */
export const consoleAccount = (passwd?: string): Account =>
  accountOf('holdfast-console', 61_100, passwd);
export const alertsAccount = (): Account => accountOf('holdfast-alerts', 61_101);
/** For the programs of `<exec>`. */
export const nobodyAccount = (): Account => accountOf('nobody', 65_534);

/** Returns the account with this name if the server has it, and otherwise numbers without a name. */
function accountOf(name: string, unnamed: number, passwd = '/etc/passwd'): Account {
  let text = '';
  try {
    text = readFileSync(passwd, 'utf8');
  } catch {
    // Without this file, the server has no named accounts.
  }
  const line = text.split('\n').find((one) => one.startsWith(`${name}:`));
  const [uid = 0, gid = 0] = line?.split(':').slice(2, 4).map(Number) ?? [];
  // It never runs as root, whatever the file says.
  return uid > 0 && gid > 0 ? { uid, gid } : { uid: unnamed, gid: unnamed };
}
