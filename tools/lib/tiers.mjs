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
export const needsDocker = (file) => /^test\/package\/(docker|year)/.test(file);
export const needsLibvirt = (file) => file.startsWith('test/package/libvirt');
/** Returns the variant of the native build that a test file needs, if it needs one with a sanitizer. */
export const sanitizerOf = (file) => /\/sanitized-(\w+)\.test\.ts$/.exec(file)?.[1];
