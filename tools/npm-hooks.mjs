/**
 * The scripts that npm runs by itself. `postinstall` runs after every installation, also in a checkout, and only
 * checks. `prepare` builds before npm packs Holdfast, which it also does to install it from a git URL.
 *
 * The packages with addons are optional dependencies, so npm says nothing if they fail to compile. Without these checks,
 * nobody would learn why.
 */
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { needCompiler, needNode } from './lib/machine.mjs';
import { root, runMain, StepError } from './lib/step.mjs';

async function postinstall() {
  needNode();
  if (existsSync(join(root, 'binding.gyp'))) {
    // A checkout. Only if the addons are missing is there something to explain.
    if (!existsSync(join(root, 'node_modules/fs-ext/build/Release/fs_ext.node'))) needCompiler();
    return;
  }
  // An installed archive, which is built.
  const { nodeMismatch } = await import(pathToFileURL(join(root, 'dist/src/native/bound.js')).href);
  const mismatch = nodeMismatch();
  if (mismatch !== null) throw new StepError(`${mismatch.message}. ${mismatch.hint}`);
}

/** npm runs `prepare` also after `npm ci` and `npm install` in a checkout, where nothing is to be packed. */
function isForDependencies({ npm_command, npm_config_global, npm_config_local_prefix }) {
  if (realpathSync(npm_config_local_prefix ?? root) !== realpathSync(root)) return false;
  // For a git URL, npm first installs the dependencies in its clone, and then runs `prepare` once more.
  if (process.env['_PACOTE_NO_PREPARE_'] !== undefined) return true;
  return !['pack', 'publish'].includes(npm_command) && npm_config_global !== 'true';
}

/**
 * With --global, npm passes that option on to the installation in its clone of a git URL, which thereby links the clone
 * to the place of the package. npm would then unpack Holdfast into the clone, and remove both. This puts back the empty
 * folder that npm expects there.
 */
function unlinkClone({ npm_config_global, npm_config_global_prefix }) {
  if (npm_config_global !== 'true' || !basename(root).startsWith('git-clone')) return;
  const place = join(npm_config_global_prefix, 'lib/node_modules/holdfast');
  const isLink = lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() === true;
  if (!isLink || realpathSync(place) !== realpathSync(root)) return;
  unlinkSync(place);
  mkdirSync(place);
}

async function prepare() {
  if (isForDependencies(process.env)) return;
  unlinkClone(process.env);
  needNode();
  needCompiler();
  const { build } = await import('./lib/build.mjs');
  // The settings of the installation that is under way must not apply to the `npm ci` of the build.
  for (const name of ['global', 'location', 'prefix', 'omit', 'dry_run', 'allow_scripts']) {
    delete process.env[`npm_config_${name}`];
  }
  process.env['npm_config_include'] = 'dev';
  await build(['build']);
}

await runMain(process.argv[2] === 'prepare' ? prepare : postinstall);
