/** Loads the packages whose addons fit only the major version of Node.js for which they were compiled. */
import { existsSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';

/** The agent cannot run without these. Only a trace needs `cap`. */
const names = ['fs-ext', 'raw-socket'] as const;
/** The build copies the packages here, so that npm's archive of Holdfast installs without a compiler. */
const copies = join(packageRoot, 'dist/addons');

/**
 * Loads the copy of a package, which is hardened, or else the package as npm has compiled it on this machine. The caller
 * knows the type of its exports.
 * Throws HF-SETUP-004 if Holdfast was built for another Node.js, and HF-NATIVE-001 for any other cause.
 */
export function loadBound(name: (typeof names)[number] | 'cap'): unknown {
  let cause: unknown;
  for (const place of [join(copies, name), name]) {
    try {
      return createRequire(import.meta.url)(place) as unknown;
    } catch (error) {
      const isMissing = (error as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND';
      if (cause === undefined || !isMissing) cause = error;
    }
  }
  const running = Number.parseInt(process.versions.node, 10);
  const file = join(copies, 'node-version');
  const built = existsSync(file) ? Number.parseInt(readFileSync(file, 'utf8'), 10) : running;
  if (built !== running) {
    const values = { built, running, node: process.execPath, folder: packageRoot };
    throw new HoldfastError('HF-SETUP-004', values, null, cause);
  }
  const reason = cause instanceof Error ? (cause.message.split('\n')[0] ?? '') : String(cause);
  throw new HoldfastError('HF-NATIVE-001', { engine: name, reason }, null, cause);
}

/** Returns HF-SETUP-004 if this Node.js cannot run the agent, or else null. */
export function nodeMismatch(): HoldfastError | null {
  try {
    for (const name of names) loadBound(name);
  } catch (error) {
    if (error instanceof HoldfastError && error.code === 'HF-SETUP-004') return error;
  }
  return null;
}

/** Throws HF-SETUP-004 if this Node.js cannot run the agent. */
export function needFittingNode(): void {
  const mismatch = nodeMismatch();
  if (mismatch !== null) throw mismatch;
}
