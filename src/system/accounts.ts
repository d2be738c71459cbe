/** Reads the server's users and groups, and chooses those under which the processes without root run. */
import { readFileSync } from 'node:fs';
import { answerOf, type AnswerOptions } from './answer.ts';

export const databases = { user: 'passwd', group: 'group' } as const;
export type AccountKind = keyof typeof databases;

/** A user or a group. Passwords are never read. */
export interface AccountEntry {
  readonly name: string;
  readonly number: number;
  /** These three belong to users, and `members` to groups. */
  readonly gid: number;
  readonly home: string;
  readonly shell: string;
  readonly members: readonly string[];
}

export function parseAccounts(kind: AccountKind, text: string): AccountEntry[] {
  return text.split('\n').flatMap((line) => {
    const [name = '', , number = '', fourth = '', , home = '', shell = ''] = line.split(':');
    if (!/^\d+$/.test(number)) return [];
    const gid = kind === 'user' ? Number(fourth) : 0;
    const members = kind === 'group' ? (fourth.match(/[^,]+/g) ?? []) : [];
    return { name, number: Number(number), gid, home, shell, members };
  });
}

/** Never waits for a directory service. If the file cannot be read, there are no accounts. */
export function localAccounts(kind: AccountKind, file = `/etc/${databases[kind]}`): AccountEntry[] {
  try {
    return parseAccounts(kind, readFileSync(file, 'utf8'));
  } catch {
    return [];
  }
}

/**
 * Finds accounts by name or number, also in directory services, and leaves out unknown ones. `enter`
 * is a command that runs the next one elsewhere, as in a sandbox. Rejects with `NoAnswer`.
 */
export async function lookUpAccounts(
  kind: AccountKind,
  keys: readonly string[],
  { enter = [], ...options }: AnswerOptions & { readonly enter?: readonly string[] } = {},
): Promise<AccountEntry[]> {
  // Without a key, getent would list all accounts.
  if (keys.length === 0) return [];
  const [program = '', ...args] = [...enter, 'getent', '--', databases[kind], ...keys];
  return parseAccounts(kind, await answerOf(program, args, { ...options, notFound: 2 }));
}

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
function accountOf(name: string, unnamed: number, passwd?: string): Account {
  const { number: uid = 0, gid = 0 } =
    localAccounts('user', passwd).find((one) => one.name === name) ?? {};
  // It never runs as root, whatever the file says.
  return uid > 0 && gid > 0 ? { uid, gid } : { uid: unnamed, gid: unnamed };
}
