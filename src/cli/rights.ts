/** Replaces errors that are caused by missing permissions with a message for users who are not root. */
import { statSync } from 'node:fs';
import { HoldfastError } from '../errors.ts';
import type { Paths } from '../system/paths.ts';

const refusals: ReadonlySet<string | undefined> = new Set(['EACCES', 'EPERM']);

/**
 * Returns HF-CLI-017 if an error was caused by missing permissions, or else null. A file that this
 * user may not see looks as if it did not exist.
 */
export function lackOfRight(error: unknown, paths: Paths): HoldfastError | null {
  if (!(error instanceof Error)) return null;
  if (!(error instanceof HoldfastError)) {
    const { code, path } = error as NodeJS.ErrnoException;
    const isRefused = process.getuid?.() !== 0 && refusals.has(code);
    return isRefused ? forbidden(`use ${path ?? 'what this command needs'}`) : null;
  }
  // Any other error that wraps a refused access to a file, such as one about a key.
  if (error.code !== 'HF-API-010') return lackOfRight(error.cause, paths);
  const isRefused =
    refusals.has((error.cause as NodeJS.ErrnoException | undefined)?.code) ||
    isHidden(paths.agentSocket) ||
    isHidden(paths.clusterXml);
  return isRefused ? forbidden('use the agent of this server') : null;
}

function forbidden(what: string): HoldfastError {
  return new HoldfastError('HF-CLI-017', { what });
}

function isHidden(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    return refusals.has((error as NodeJS.ErrnoException).code);
  }
}
