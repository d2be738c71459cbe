/** Where the backups of a module are, and the secrets with which restic gets at them. */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { BackupConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { linesOf, SecretProblem } from '../system/secret.ts';

/** A repository, as one server uses it for one module. */
export interface Repository {
  readonly module: string;
  readonly node: string;
  /** It contains no credentials. */
  readonly location: string;
  /** The whole environment of restic, including the password. */
  readonly env: Readonly<Record<string, string>>;
  /** The attempts that have failed. Whatever they have left in the repository is no backup. */
  readonly rejected: readonly string[];
}

export interface RepositoryUser {
  readonly module: string;
  readonly node: string;
  readonly paths: Paths;
  readonly secretOf: (name: string) => string | null;
}

/** Each repository has its own secret, so that a move to another one loses no password. */
export const secretFor = (location: string): string =>
  `backup-${createHash('sha256').update(location).digest('hex').slice(0, 8)}`;

export const credentialsSecretOf = (secret: string): string => `${secret}.credentials`;

/** None of these names another repository, or a program that would run as root. */
const allowedVariable =
  /^(?:(?:AWS|B2|AZURE|GOOGLE|OS|ST|SWIFT|RESTIC_(?:REST|AWS))_\w+|RESTIC_(?:CACERT|TLS_CLIENT_CERT|COMPRESSION|PACK_SIZE|FEATURES)|SSL_CERT_(?:FILE|DIR)|(?:HTTPS?|NO)_PROXY|TMPDIR|GOMAXPROCS)$/;

/** Returns the name in capitals and the value as it is spelled, for each line that is no comment. */
export function assignmentsIn(text: string): [name: string, value: string][] {
  const lines = linesOf(text).map((line) => line.trim());
  return lines
    .filter((line) => !/^[#;[]/.test(line))
    .map((line) => {
      const [, name, value = ''] = /^(?:export\s+)?(\w+)\s*=\s*(.+)$/.exec(line) ?? [];
      if (name === undefined) throw new SecretProblem('a line does not have the form NAME=VALUE');
      return [name.toUpperCase(), value];
    });
}

/** Reads stored credentials, whose values may be in quotes, but have no escapes. */
export function credentialsIn(secret: string): Record<string, string> {
  const variables: Record<string, string> = {};
  for (const [name, value] of assignmentsIn(secret)) {
    // A word without an underscore may be a key that was pasted by mistake.
    const shown = name.includes('_') ? name : 'a name';
    if (!allowedVariable.test(name)) throw new SecretProblem(`${shown} is not allowed there`);
    if (name in variables) throw new SecretProblem(`${name} is set twice`);
    variables[name] = /^(["'])(.*)\1(?:\s+#.*)?$/.exec(value)?.[2] ?? value.replace(/\s+#.*/, '');
  }
  return variables;
}

/** As in a password file of restic, blanks around it are dropped, and line ends within it count. */
export function passwordIn(secret: string): string {
  // This refuses an empty text and control characters.
  linesOf(secret);
  return secret.trim();
}

/** Turns a SecretProblem into HF-BACKUP-209. */
export function usable<T>(what: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof SecretProblem)) throw error;
    throw new HoldfastError('HF-BACKUP-209', { what, reason: error.message });
  }
}

/** Older versions of restic take the login of a REST server only from the URL. */
function withLogin(location: string, credentials: Readonly<Record<string, string>>): string {
  const { RESTIC_REST_USERNAME: user, RESTIC_REST_PASSWORD: password = '' } = credentials;
  if (user === undefined) return location;
  const login = `${encodeURIComponent(user)}:${encodeURIComponent(password)}@`;
  return location.replace(/(?<=^rest:https?:\/\/)(?:[^/@]*@)?/, login);
}

/** Throws HF-BACKUP-208 or -209. */
export function repositoryOf(
  { module, node, paths, secretOf }: RepositoryUser,
  { repository: location, secret }: Pick<BackupConfig, 'repository' | 'secret'>,
  rejected: readonly string[] = [],
): Repository {
  const [password, text] = [secretOf(secret), secretOf(credentialsSecretOf(secret))];
  if (password === null) throw new HoldfastError('HF-BACKUP-208', { module, node, secret });
  const credentials = text === null ? {} : usable('credentials', () => credentialsIn(text));
  const env = {
    PATH: process.env['PATH'] ?? '/usr/local/bin:/usr/bin:/bin',
    HOME: '/root',
    ...credentials,
    RESTIC_REPOSITORY: withLogin(location, credentials),
    RESTIC_PASSWORD: usable('password', () => passwordIn(password)),
    RESTIC_CACHE_DIR: join(paths.state, 'restic-cache'),
    RESTIC_PROGRESS_FPS: '1',
  };
  return { module, node, location, env, rejected };
}
