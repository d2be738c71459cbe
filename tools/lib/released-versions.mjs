/** Builds the released versions of Holdfast from the history, for the tests that run them beside this one. */
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { quietly, root, say, StepError } from './step.mjs';
import { runningNode } from './test-nodes.mjs';

/** The commit that is version 1 of every format (docs/internals/formats.md). */
export const firstCommit = '7f0991c';

/** The second released set of formats, and the first with packages. */
const secondCommit = '7e58bb78';

/** The third release, and the last without the path probe. */
const thirdCommit = '8f956a3e';

/** The fourth release, and the last without the member list. */
const fourthCommit = 'dda1a99c';

/**
 * Some kernels refuse the filter of the fourth release as too complex. Its tests use this later version of one file,
 * which differs only in a hint for the verifier.
 */
const fourthMends = { 'native/filter/farm.bpf.c': '8785f459732d143e4cd7a3b8ed1223f645e237cd' };

/** The environment variable that names the folder of the build. The tests find it there, too. */
export const firstVersionVariable = 'HOLDFAST_FIRST_VERSION';

const stampName = '.holdfast-first-version';

/**
 * Says why the first version cannot be built from this clone.
 * @returns {string | undefined} the reason for skipping its tests, or undefined if it can be built
 */
export function whyNoFirstVersion() {
  const found = spawnSync('git', ['cat-file', '-e', `${firstCommit}^{commit}`], { cwd: root });
  if (found.status === 0) return undefined;
  return `the history of this clone lacks commit ${firstCommit} ("git fetch --unshallow" gets it)`;
}

/**
 * Unpacks the commit into `folder` and runs one of its own tools there. The native programs that only its tests use
 * are left out.
 */
function buildInto(folder, { commit, tool, forTests, mends = {}, options = [] }) {
  const archive = join(folder, 'sources.tar');
  quietly(`${commit}: sources`, 'git', ['archive', `--output=${archive}`, commit]);
  quietly(`${commit}: unpack`, 'tar', ['-xf', archive, '-C', folder]);
  rmSync(archive);
  for (const [path, blob] of Object.entries(mends))
    writeFileSync(
      join(folder, path),
      execFileSync('git', ['cat-file', 'blob', blob], { cwd: root }),
    );
  const targets = join(folder, 'binding.gyp');
  writeFileSync(targets, readFileSync(targets, 'utf8').replace(forTests, ''));
  quietly(`${commit}: build`, process.execPath, [join(folder, tool), ...options]);
}

/**
 * Returns the folder with a built checkout of the first version, and builds it if it is not there
 * yet. The folder is `build/first-version`, unless HOLDFAST_FIRST_VERSION names another one.
 * @returns {string | undefined} undefined if this clone lacks the commit: see `whyNoFirstVersion`
 */
export function firstVersion() {
  const folder = resolve(process.env[firstVersionVariable] || join(root, 'build/first-version'));
  const forTests = /^.*(replica_tool|test\/tools\/tools)\.gypi.*\n/gm;
  return builtOnce(folder, { commit: firstCommit, tool: 'tools/build.mjs', forTests });
}

/** Like `firstVersion`, for the later ones. Their packages are in `build/packages` of the folder. */
export const secondVersion = () =>
  packagedOnce('build/second-version', secondCommit, { options: ['--node', runningNode()] });
export const thirdVersion = () => packagedOnce('build/third-version', thirdCommit);
export const fourthVersion = () =>
  packagedOnce('build/fourth-version', fourthCommit, { mends: fourthMends });

function packagedOnce(folder, commit, more) {
  const forTests = /^.*test\/tools\/tools\.gypi.*\n/gm;
  return builtOnce(join(root, folder), { commit, tool: 'tools/package.mjs', forTests, ...more });
}

function builtOnce(folder, recipe) {
  const stamp = join(folder, stampName);
  // Some of its packages fit only the version of Node.js for which they were compiled.
  const wanted = `${recipe.commit} ${process.version}\n`;
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return folder;
  if (whyNoFirstVersion() !== undefined) return undefined;
  if (existsSync(folder) && !existsSync(stamp) && readdirSync(folder).length > 0) {
    throw new StepError(`${folder} contains something else. Move it out of the way.`);
  }
  say(`building ${recipe.commit} into ${folder}, which takes a few minutes`);
  mkdirSync(dirname(folder), { recursive: true });
  // The folder appears only when it is complete, so an interrupted build is never taken for one.
  const scratch = mkdtempSync(`${folder}.`);
  try {
    const tree = join(scratch, 'tree');
    mkdirSync(tree);
    buildInto(tree, recipe);
    writeFileSync(join(tree, stampName), wanted);
    rmSync(folder, { recursive: true, force: true });
    renameSync(tree, folder);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return folder;
}
