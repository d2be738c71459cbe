/**
 * Finds scripts that cannot be started before they are needed. A stop script, for example, may run
 * for the first time when a server has to give up its role.
 */
import { join } from 'node:path';
import { HoldfastError } from '../errors.ts';
import { has, scriptFor, scriptNames } from './scripts.ts';
import { whyUnstartable } from './unstartable.ts';

/** Returns a warning for each such script. `bin` is the folder of the module's scripts. */
function brokenScripts(bin: string, name: string): readonly HoldfastError[] {
  return scriptNames.flatMap((script) => {
    const reason = whyUnstartable(join(bin, script));
    return reason === null ? [] : [new HoldfastError('HF-MODULE-031', { script, name, reason })];
  });
}

type Mode = 'farm' | 'light' | 'mirror';

const startScripts = ['start_both', 'start_prim', 'start_second', 'start_sec'] as const;

/** Returns a warning if the module has start scripts, but none that runs in its mode. */
function idleScripts(bin: string, name: string, mode: Mode): readonly HoldfastError[] {
  const found = startScripts.filter((script) => has({ bin }, script));
  const wanted = mode === 'mirror' ? 'start_prim' : 'start_both';
  const used = scriptFor({ bin }, wanted, mode === 'light');
  const runs = found.some((one) => one === used || (mode === 'mirror' && one === 'start_second'));
  if (runs || found.length === 0) return [];
  const values = { name, mode, found: found.join(' and '), start: wanted };
  return [new HoldfastError('HF-MODULE-035', { ...values, stop: wanted.replace('start', 'stop') })];
}

/** Returns all warnings about the scripts of a module. `mode` is null if it is not known. */
export function scriptWarnings(
  bin: string,
  name: string,
  mode: Mode | null,
): readonly HoldfastError[] {
  return [...brokenScripts(bin, name), ...(mode === null ? [] : idleScripts(bin, name, mode))];
}
