/** The root directories that `npm run test:package` makes with tools/lib/debian-roots.mjs. */
import { join, resolve } from 'node:path';
import { packageRoot } from '../../src/system/version.ts';

export const roots = resolve(
  process.env['HOLDFAST_DEBIAN_ROOTS'] || join(packageRoot, 'build/debian-roots'),
);
