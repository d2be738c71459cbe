/** Checks lint rules and format, for `npm run check` and at the start of `npm test`. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { filesBelow } from './build.mjs';
import { quietly, root, say } from './step.mjs';

const clangFormat = 'clang-format-14';

function bin(name) {
  return join(root, 'node_modules/.bin', name);
}

/** Throws a StepError at the first finding, after printing the report of the tool. */
export function lintAndFormat() {
  const folders = ['src', 'examples', 'test', 'bench', 'tools'];
  quietly('lint', bin('oxlint'), ['--type-aware', '--deny-warnings', ...folders]);
  quietly('format', bin('biome'), ['format', '.']);
  const native = filesBelow(join(root, 'native')).filter((file) => /\.(cc|c|h|hpp)$/.test(file));
  if (native.length === 0) return;
  if (spawnSync(clangFormat, ['--version']).error !== undefined) {
    say(`format of C++: not checked, ${clangFormat} is not installed`);
    return;
  }
  quietly('format of C++', clangFormat, ['--dry-run', '--Werror', ...native]);
}
