/** What all users of the cluster's secrets share. */

/** Says why a value cannot work, without showing any part of it. */
export class SecretProblem extends Error {}

/** Editors add a byte order mark and line ends, which are not part of the value. Spaces may be. */
export function linesOf(secret: string | null): [string, ...string[]] {
  if (secret === null) throw new SecretProblem('it has not been set');
  const lines = secret.replace(/^\ufeff/, '').split(/\r?\n/);
  const [first, ...others] = lines.filter((line) => line.trim() !== '');
  if (first === undefined) throw new SecretProblem('it is empty');
  if (lines.some((line) => /[^\P{Cc}\t]/u.test(line))) {
    throw new SecretProblem('it contains a control character');
  }
  return [first, ...others];
}

/** Something other than a channel that needs a secret. */
export interface SecretUser {
  /** The name of the secret. */
  readonly secret: string;
  /** Throws if the secret must not get this value. Null means that it would be removed. */
  readonly check: (value: string | null) => void | Promise<void>;
}
