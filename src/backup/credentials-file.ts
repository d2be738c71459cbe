/**
 * Reads what people give to `backup set --credentials-file`: the environment file of restic, or
 * the keys of AWS in any of their forms. What is stored has one spelling, which `credentialsIn` reads.
 */
import { parseRepository } from '../config/backup-values.ts';
import type { BackupOrder } from '../contract/backup.ts';
import { credentialsIn as awsKeysIn } from '../system/aws.ts';
import { linesOf, SecretProblem } from '../system/secret.ts';
import { assignmentsIn, usable } from './repository.ts';

/** Holdfast has its own cache, and the others are settings of AWS's command. */
const ignored = /^(?:RESTIC_CACHE_DIR|OUTPUT|CLI_\w+)$/;

/** Shells and systemd agree about quotes and backslashes. Only a shell would substitute anything. */
function unquoted(name: string, spelled: string): string {
  const [, quote, inner] = /^(["'])(.*)\1\s*;?(?:\s+#.*)?$/.exec(spelled) ?? [];
  const value = inner ?? spelled.replace(/\s+#.*/, '');
  if (quote === "'") return value;
  if (/\$[({]|`.*`|^\$[A-Z_]+$/.test(value.replace(/\\./g, '-')))
    throw new SecretProblem(
      `${name} needs a shell; write its value, or put it in single quotes if it is meant as it is`,
    );
  return value.replace(quote === '"' ? /\\([$`"\\])/g : /\\(.)/g, '$1');
}

function variablesIn(text: string): [string, string][] {
  if (linesOf(text).some((line) => /^\s*(?:export\s+)?\w+\s*=/.test(line)))
    return assignmentsIn(text).map(([name, value]) => [name, unquoted(name, value)]);
  const { accessKeyId, secretAccessKey, sessionToken } = awsKeysIn(text);
  return Object.entries({
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    ...(sessionToken && { AWS_SESSION_TOKEN: sessionToken }),
  });
}

function merged(order: BackupOrder, text: string): BackupOrder {
  let { repository, password } = order;
  const lines: string[] = [];
  for (const [name, value] of variablesIn(text)) {
    if (name === 'RESTIC_REPOSITORY') {
      repository ??= value;
      if (parseRepository(repository) !== parseRepository(value))
        throw new SecretProblem(`${name} names another repository than the command does`);
    } else if (name === 'RESTIC_PASSWORD') {
      password ??= value;
      if (password.trim() !== value.trim())
        throw new SecretProblem(`${name} differs from what --password-file contains`);
    } else if (/^RESTIC_PASSWORD_(?:FILE|COMMAND)$/.test(name)) {
      if (order.password === undefined)
        throw new SecretProblem(`${name} is not followed; give the password with --password-file`);
    } else if (!ignored.test(name))
      lines.push(`${name === 'REGION' ? 'AWS_DEFAULT_REGION' : name}="${value}"`);
  }
  return {
    ...order,
    ...(repository !== undefined && { repository }),
    ...(password !== undefined && { password }),
    credentials: lines.join('\n') || '# none',
  };
}

/** Also takes the repository and the password from the file, if it has them. Throws HF-BACKUP-209. */
export function withPlainCredentials(order: BackupOrder): BackupOrder {
  const { credentials } = order;
  return credentials === undefined
    ? order
    : usable('credentials', () => merged(order, credentials));
}
