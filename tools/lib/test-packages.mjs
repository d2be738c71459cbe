/** The packages that `npm run test:package` installs, and the two checks of them that need no server. */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { filesBelow, hashOf } from './build.mjs';
import { buildPackages, debName, packageNames, sourceDate } from './debian.mjs';
import { quietly, root, say, StepError } from './step.mjs';
import { arm64Node, runningNode } from './test-nodes.mjs';

const folder = join(root, 'build/test-packages');
const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const nextVersion = version.replace(/\d+$/, (patch) => String(Number(patch) + 1));
const debs = packageNames.map((name) => debName(name, version));
/** The packages keep their date as long as they are kept, so that a commit alone does not outdate them. */
const dateFile = join(folder, 'date');

/** Builds the packages of this version and of the next one, unless nothing in them has changed. */
export function testPackages() {
  const stamps = [
    'build/.holdfast-sources',
    'dist/programs/.holdfast-sources',
    'dist/.page-sources',
    'dist/.manual-sources',
  ];
  const files = [...stamps, 'package.json', 'README.md', 'CHANGELOG.md'].map((path) =>
    join(root, path),
  );
  const folders = [
    'bench',
    'bin',
    'docs',
    'modules',
    'presets',
    'packaging',
    'schema',
    'test/fixtures/modules',
    'tools',
  ];
  const hash = hashOf([...files, ...folders.flatMap((path) => filesBelow(join(root, path)))]);
  const stamp = join(folder, 'sources');
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === hash) return;
  rmSync(folder, { recursive: true, force: true });
  for (const each of [version, nextVersion]) {
    buildPackages({ version: each, out: folder });
  }
  // The test of updates begins with the Node.js of the checkout.
  buildPackages({ version, node: runningNode(), out: join(folder, 'own-node') });
  writeFileSync(dateFile, String(sourceDate()));
  writeFileSync(stamp, hash);
}

/** Adds the packages for arm64, which last as long as the others. */
export function arm64TestPackages() {
  const files = packageNames.map((name) => debName(name, version, 'arm64'));
  if (!files.every((file) => existsSync(join(folder, file))))
    buildPackages({ version, node: arm64Node(), arch: 'arm64', out: folder });
  lintian(files);
}

export function lintian(files = debs) {
  const options = ['--allow-root', '--no-cfg', '--fail-on', 'error'];
  quietly('lintian', 'lintian', [...options, ...files.map((file) => join(folder, file))]);
}

/** Builds the packages from nothing but the sources, in another folder and another time zone, and compares them. */
export function reproducible() {
  const other = mkdtempSync(join(tmpdir(), 'holdfast-again-'));
  try {
    const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard'];
    for (const file of execFileSync('git', list, { cwd: root, encoding: 'utf8' }).split('\0')) {
      if (file !== '' && existsSync(join(root, file))) cpSync(join(root, file), join(other, file));
    }
    quietly('second build', 'env', [
      ...[
        `--chdir=${other}`,
        `SOURCE_DATE_EPOCH=${readFileSync(dateFile, 'utf8')}`,
        'TZ=Asia/Tokyo',
      ],
      ...['npm', 'run', 'package'],
    ]);
    for (const file of debs) compare(join(folder, file), join(other, 'build/packages', file));
    say('reproducible: the packages of two folders are the same to the byte');
  } finally {
    rmSync(other, { recursive: true, force: true });
  }
}

function compare(one, other) {
  if (readFileSync(one).equals(readFileSync(other))) return;
  const sums = (file) =>
    execFileSync('dpkg-deb', ['--info', file, 'md5sums'], { encoding: 'utf8' }).split('\n');
  const [ours, theirs] = [sums(one), sums(other)];
  const lines = [...ours, ...theirs].filter(
    (line) => !ours.includes(line) || !theirs.includes(line),
  );
  const paths = [...new Set(lines.map((line) => line.replace(/^\S+ +/, '')))];
  throw new StepError(
    `a build in another folder differs from ${one} in:\n${paths.join('\n') || 'the archive, but none of its files'}`,
  );
}
