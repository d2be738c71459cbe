/** Compares what an application needs, as the server that runs it knows, with what the others have. */

/** Names of one kind, such as locales, that a server needs or has. */
export interface Stock {
  readonly word: 'needs' | 'has';
  readonly kind: string;
  readonly names: readonly string[];
}

/** The kind whose names are the users who can log in with a password. */
export const loginKind = 'a password for the user';
/** The kind whose names are further sources of users and passwords, such as `ldap`. */
export const loginSourceKind = 'the source of logins';
/** The kind whose names are addresses with their host names, from /etc/hosts. */
export const hostKind = 'the hosts entry';
export const shellKind = 'the login shell';
/** The kinds of what is in force on a server. Their names have the form NAME=VALUE. */
export const inForce = {
  key: 'the private key',
  image: 'the container image',
  routing: 'the routing setting',
  profile: 'the loaded AppArmor profile',
} as const;

export const stocksOf = (
  kind: string,
  has: readonly string[],
  needs: readonly string[],
): Stock[] => [
  { word: 'has', kind, names: has },
  { word: 'needs', kind, names: needs },
];

export interface StockedServer {
  readonly node: string;
  readonly stocks?: readonly Stock[] | undefined;
}

/** Returns what each server lacks. One that has not listed a kind has nothing of it. */
export function unmetNeeds(servers: readonly StockedServer[]) {
  return servers.flatMap(({ node, stocks = [] }) => {
    const has = (kind: string, name: string): boolean =>
      stocks.some((one) => one.word === 'has' && one.kind === kind && one.names.includes(name));
    const lacking = servers
      .flatMap((other) => (other.node === node ? [] : (other.stocks ?? [])))
      .filter(({ word }) => word === 'needs')
      .flatMap(({ kind, names }) =>
        names.filter((name) => !has(kind, name)).map((name) => `${kind} ${name}`),
      );
    return [...new Set(lacking)].map((what) => ({ node, what }));
  });
}
