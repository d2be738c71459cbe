/** Starts the parts of the benchmark that run on a host. */
import { join } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

/** Returns the command line of such a part. */
export function script(name: 'writer' | 'link', args: readonly string[] = []): readonly string[] {
  return [process.execPath, join(packageRoot, 'dist/bench/resync', `${name}.js`), ...args];
}

/** Returns the time in ms on the clock that all processes of the machine share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
