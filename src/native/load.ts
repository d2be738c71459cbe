import { createRequire } from 'node:module';
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { packageRoot } from '../system/version.ts';

/** Returns the path of a file that the native build creates: an addon, an executable or a BPF object. */
export function builtFile(name: string): string {
  return join(packageRoot, 'build', 'Release', name);
}

/**
 * Loads the addon build/Release/NAME.node. The caller knows the type of its exports. Throws HF-NATIVE-001 with the
 * loader's reason (not built, missing library).
 */
export function loadAddon(name: string): unknown {
  try {
    return createRequire(import.meta.url)(builtFile(`${name}.node`)) as unknown;
  } catch (error) {
    const reason = error instanceof Error ? (error.message.split('\n')[0] ?? '') : String(error);
    throw new HoldfastError('HF-NATIVE-001', { engine: name, reason }, null, error);
  }
}
