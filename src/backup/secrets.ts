/** Keeps `secret` from removing or replacing what a repository needs. */
import { credentialsIn, credentialsSecretOf, repositoryOf } from './repository.ts';
import type { RepositoryUser } from './repository.ts';
import { idOf } from './restic.ts';
import type { ModuleConfig } from '../config/model.ts';
import { SecretProblem, type SecretUser } from '../system/secret.ts';

export function backupSecretUsers(
  { paths, node, secretOf: stored }: Omit<RepositoryUser, 'module'>,
  { name: module, backup }: ModuleConfig,
): SecretUser[] {
  if (backup === undefined) return [];
  const { secret } = backup;
  const checkPassword = async (value: string | null): Promise<void> => {
    if (value === null) throw new SecretProblem(`the backups of ${module} need it`);
    const secretOf = (name: string) => (name === secret ? value : stored(name));
    if (stored(secret) !== null)
      await idOf(repositoryOf({ module, node, paths, secretOf }, backup));
  };
  const checkCredentials = (value: string | null): void => {
    if (value !== null) credentialsIn(value);
  };
  return [
    { secret, check: checkPassword },
    { secret: credentialsSecretOf(secret), check: checkCredentials },
  ];
}
