/** Finds test files. A tier is a folder of test/, and CONTRIBUTING.md says what belongs in each. */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { filesBelow } from './build.mjs';
import { root, StepError } from './step.mjs';

/** Returns whether a name contains one of the patterns. Without patterns, every name matches. */
export const matches = (name, patterns) =>
  patterns.length === 0 || patterns.some((pattern) => name.includes(pattern));

/** Returns paths like "test/unit/core/farm/machine.test.ts". A pattern may leave out the tier, as in "test/core". */
export function testFiles(tiers, patterns = []) {
  const wanted = patterns.map((pattern) =>
    pattern
      .replace(`${root}/`, '')
      .replace(/^(\.\/)?(dist\/)?/, '')
      .replace(/\.js$/, '.ts'),
  );
  return tiers.flatMap((tier) =>
    filesBelow(join(root, 'test', tier))
      .map((file) => relative(root, file))
      .filter((file) => file.endsWith('.test.ts'))
      .filter((file) => matches(file, wanted) || matches(file.replace(`/${tier}/`, '/'), wanted)),
  );
}

/** Throws if an argument selects nothing, because a mistyped one would otherwise pass unnoticed beside the others. */
export function checkPatterns(tiers, patterns) {
  for (const pattern of patterns) {
    if (pattern.startsWith('-')) {
      throw new StepError(
        `${pattern} is not an option here. Name test files by a part of their path, such as bucket-table; CONTRIBUTING.md says more.`,
      );
    }
    if (testFiles(tiers, [pattern]).length > 0) continue;
    const other = ['package', 'vm'].find((tier) => testFiles([tier], [pattern]).length > 0);
    const hint = other === undefined ? '' : ` here; run: npm run test:${other} -- ${pattern}`;
    throw new StepError(`no test file matches ${pattern}${hint}`);
  }
}

export const compiled = (file) => join(root, 'dist', file.replace(/\.ts$/, '.js'));

/** Returns whether a test file, or a file beside it that it imports, mentions something. */
export function mentions(file, pattern, seen = new Set()) {
  if (seen.has(file) || !existsSync(join(root, file))) return false;
  seen.add(file);
  const text = readFileSync(join(root, file), 'utf8');
  const imports = [...text.matchAll(/\bfrom\s'(\.\/[^']+)'/g)].map(([, path]) =>
    join(dirname(file), path),
  );
  return pattern.test(text) || imports.some((next) => mentions(next, pattern, seen));
}

/** The functions of released-versions.mjs, each of which builds one release. */
export const releases = ['firstVersion', 'secondVersion', 'thirdVersion', 'fourthVersion'];
export const needsRelease = (name) => (file) => mentions(file, new RegExp(`\\.${name}\\(`));
export const needsFirstVersion = needsRelease('firstVersion');
export const needsTrixieApplications = (file) => mentions(file, /\/trixie-host\.ts'/);
export const needsDocker = (file) => file.startsWith('test/package/docker');
export const needsLibvirt = (file) => file.startsWith('test/package/libvirt');
/** Returns the variant of the native build that a test file needs, if it needs one with a sanitizer. */
export const sanitizerOf = (file) => /\/sanitized-(\w+)\.test\.ts$/.exec(file)?.[1];

/**
 * Divides the long and the package tests into shares of similar length. Tests that need the same costly build stay
 * together. Each share is a program of tools/ with its arguments.
 */
export function shares() {
  const long = testFiles(['long']);
  // Its installation from git compiles the engines once more.
  const library = testFiles(['package'], ['library']);
  const updates = releases
    .slice(1)
    .map((name) => testFiles(['package']).filter(needsRelease(name)));
  const presets = testFiles(['package']).filter(needsTrixieApplications);
  const docker = testFiles(['package']).filter(needsDocker);
  const guests = testFiles(['package']).filter(needsLibvirt);
  const apart = [...library, ...updates.flat(), ...presets, ...docker, ...guests];
  const packaged = testFiles(['package']).filter((file) => !apart.includes(file));
  const plain = long.filter((file) => !sanitizerOf(file));
  const tenths = Array.from({ length: 10 }, (_, part) => plain.filter((_, at) => at % 10 === part));
  return [
    ...tenths.map((files) => ['test.mjs', '--long', ...files]),
    ...long.filter(sanitizerOf).map((file) => ['test.mjs', '--long', file]),
    ['test-package.mjs', ...packaged.filter(needsFirstVersion)],
    ['test-package.mjs', ...packaged.filter((file) => !needsFirstVersion(file))],
    ['test-package.mjs', 'lintian', 'reproducible'],
    ['test-package.mjs', ...library],
    ['test-package.mjs', ...presets],
    ['test-package.mjs', ...docker],
    ['test-package.mjs', ...guests],
    ...updates.map((files) => ['test-package.mjs', ...files]),
  ];
}
