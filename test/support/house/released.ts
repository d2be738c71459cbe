/** The modules that programs may import as `holdfast/dist/PATH.js`. tools/promises.mjs lists them. */
import { read } from './source.ts';

const table = JSON.parse(read('test/fixtures/released-exports.json')) as Record<string, string>;

/** Importing one of these would run it. */
const programs = [
  'bench/main',
  'demo/main',
  'src/agent',
  'src/agent/drill/rehearsal-main',
  'src/alerts/main',
  'src/arbiter/directory-child',
  'src/aside-child',
  'src/cli/main',
  'src/cli/may-remove-main',
  'src/cli/safekit-main',
  'src/console/main',
  'src/demo',
  'src/native/old-node',
  'src/subprocess-main',
];

export const releasedModules: readonly string[] = Object.keys(table);

/** The released modules that are not programs. */
export const importableModules: readonly string[] = releasedModules.filter(
  (path) => !programs.includes(path) && !path.startsWith('examples/'),
);

/** Returns the released names of a module, with "type " before those of types. */
export const releasedNames = (path: string): string[] => table[path]?.match(/(type )?\w+/g) ?? [];

/** Returns the specifiers of a module. Some folders have always needed the extension. */
export function specifiersOf(path: string): string[] {
  const bare = `holdfast/dist/${path}`;
  if (/^(compat|demo|sim)\//.test(path)) return [`${bare}.js`];
  return [...new Set([`${bare}.js`, bare, bare.replace(/\/index$/, '')])];
}
