/** Loads TypeScript files of a released commit, for tests that need none of its native code. */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'esbuild';
import { packageRoot } from '../../../src/system/version.ts';

/** Returns the reason for skipping the tests of a commit, or false. */
export function lacksCommit(commit: string): string | false {
  const { status } = spawnSync('git', ['cat-file', '-e', commit], { cwd: packageRoot });
  return status !== 0 && `the history of this clone lacks commit ${commit}`;
}

/** Returns all exports of these files below `src`. */
export async function importReleased(
  commit: string,
  files: readonly string[],
  { withModules = false } = {},
): Promise<unknown> {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-released-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const archive = join(folder, 'sources.tar');
  // No commit has all of these.
  const listing = ['ls-tree', '--name-only', commit, 'modules', 'presets', 'shell', 'tools'];
  const more = withModules
    ? (execFileSync('git', listing, { cwd: packageRoot }).toString().match(/.+/g) ?? [])
    : [];
  execFileSync(
    'git',
    ['archive', '-o', archive, commit, 'src', 'schema', 'package.json', ...more],
    {
      cwd: packageRoot,
    },
  );
  execFileSync('tar', ['-xf', archive, '-C', folder]);
  symlinkSync(join(packageRoot, 'node_modules'), join(folder, 'node_modules'));
  if (withModules) {
    const write = "import('./tools/lib/shell.mjs').then((one) => one.writeModuleScripts())";
    execFileSync(process.execPath, ['-e', write], { cwd: folder });
  }
  // From here, the code finds the root of its package.
  const outfile = join(folder, 'dist/src/system/released.js');
  const contents = files.map((file) => `export * from './src/${file}.ts';`).join('\n');
  await build({
    stdin: { contents, resolveDir: folder },
    outfile,
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
  });
  return import(outfile);
}
