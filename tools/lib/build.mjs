/**
 * Builds dist/ and build/Release/ from a fresh checkout. Each step is skipped if nothing has
 * changed.
 */
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import os from 'node:os';
import { dirname, join, relative } from 'node:path';
import { forwarders, forwardingFolders, writeForwarders } from './former-paths.mjs';
import { lackPackages, needNode, needPackages, nodeFloor } from './machine.mjs';
import { buildManual, manualSources } from './manual.mjs';
import { buildPage, pageSources } from './page.mjs';
import { makeWithProgress } from './progress.mjs';
import { sbomName, sbomOfArchive } from './sbom.mjs';
import { writeModuleScripts } from './shell.mjs';
import { quietly, root, say, StepError } from './step.mjs';

/** Returns every file below `folder`, sorted, or an empty list if it does not exist. */
export function filesBelow(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true })
    .flatMap((entry) => {
      const path = join(folder, entry.name);
      return entry.isDirectory() ? filesBelow(path) : [path];
    })
    .sort();
}

export function hashOf(files, salt = '') {
  const hash = createHash('sha256').update(salt);
  for (const file of files) {
    hash.update(`\0${relative(root, file)}\0`).update(readFileSync(file));
  }
  return hash.digest('hex');
}

function stampIs(path, value) {
  return existsSync(path) && readFileSync(path, 'utf8') === value;
}

/** The packages with an addon that the product loads: name, addon, scripts, and the file with the license. */
export const addons = [
  ['fs-ext', 'build/Release/fs_ext.node', 'fs-ext.js', 'LICENSE.txt'],
  ['raw-socket', 'build/Release/raw.node', 'index.js', 'README.md'],
  ['cap', 'build/Release/cap.node', 'lib/Cap.js', 'lib/Decoders.js', 'LICENSE'],
];
const addonPath = (name, file) => join(root, 'node_modules', name, file);

/** Returns whether npm's record of node_modules has exactly the packages of the lock file, apart from optional ones. */
function hasSamePackages(...files) {
  const [wanted, present] = files.map((file) => JSON.parse(readFileSync(file, 'utf8')).packages);
  return (
    Object.entries(present).every(([path, { version }]) => wanted[path]?.version === version) &&
    Object.entries(wanted).every(([path, { optional }]) => path in present || optional || !path)
  );
}

/**
 * Runs `npm ci` if node_modules was not installed from this package-lock.json, or was built for
 * another version of Node. A stamp file contains the hash of the lock file. Without a stamp, npm's
 * own record is enough if it is not older than the lock file: then somebody has run `npm ci` or
 * `npm install` by hand.
 */
function installModules() {
  const lock = join(root, 'package-lock.json');
  const stamp = join(root, 'node_modules/.holdfast-lock');
  const record = join(root, 'node_modules/.package-lock.json');
  const wanted = `${process.version} ${hashOf([lock])}`;
  // npm leaves out the addons if it ran before the compiler was installed.
  const hasAddons = () => addons.every(([name, file]) => existsSync(addonPath(name, file)));
  if (stampIs(stamp, wanted) && hasAddons()) return;
  const otherNode =
    existsSync(stamp) && !readFileSync(stamp, 'utf8').startsWith(`${process.version} `);
  const byHand =
    existsSync(record) &&
    (statSync(record).mtimeMs >= statSync(lock).mtimeMs || hasSamePackages(lock, record));
  if (otherNode || !byHand || !hasAddons()) {
    const args = ['ci', '--no-audit', '--no-fund', '--no-progress', '--loglevel=error'];
    say('npm ci: packages of node_modules');
    quietly('npm ci', 'npm', args);
  }
  if (!hasAddons()) {
    throw new StepError(
      'npm did not compile fs-ext, raw-socket and cap; `npm ci --foreground-scripts` shows why',
    );
  }
  writeFileSync(stamp, wanted);
}

const gyp = [process.execPath, join(root, 'node_modules/node-gyp/bin/node-gyp.js')];
export const hardeningFile = join(root, 'native/hardening.gypi');

/** Compiles the addon of the package in a folder with the hardening flags. `environment` has arguments for `env`. */
export function compileAddon(what, folder, environment, options) {
  const args = ['rebuild', `--directory=${folder}`, ...options, '--', '-I', hardeningFile];
  quietly(what, 'env', [...environment, ...gyp, ...args]);
}

/** Compiles the addons in node_modules again, because npm does so without the hardening flags. */
function hardenAddons() {
  for (const [name, file] of addons) {
    const stamp = addonPath(name, 'build/.holdfast-flags');
    const hash = () => hashOf([hardeningFile, addonPath(name, file)]);
    if (stampIs(stamp, hash())) continue;
    compileAddon(`${name} with hardening flags`, addonPath(name, '.'), [], headerArgs());
    writeFileSync(stamp, hash());
  }
}

/** Copies the compiled addons to dist/addons/, which npm packs. src/native/bound.ts loads them. */
function copyAddons() {
  const files = addons.flatMap(([name, ...own]) =>
    [...own, 'package.json'].map((file) => [name, file]),
  );
  const folder = join(root, 'dist/addons');
  const stamp = join(folder, '.holdfast-sources');
  const hash = hashOf(
    files.map(([name, file]) => addonPath(name, file)),
    process.version,
  );
  if (stampIs(stamp, hash)) return;
  rmSync(folder, { recursive: true, force: true });
  for (const [name, file] of files) cpSync(addonPath(name, file), join(folder, name, file));
  writeFileSync(join(folder, 'node-version'), `${process.versions.node}\n`);
  writeFileSync(stamp, hash);
}

/**
 * Returns the option that tells node-gyp where Node's headers are: in the folder of this Node if
 * they are there, or else in node-gyp's default place.
 */
function headerArgs() {
  const prefix = dirname(dirname(process.execPath));
  const header = join(prefix, 'include/node/node_version.h');
  if (process.env['npm_config_nodedir'] !== undefined || !existsSync(header)) return [];
  const text = readFileSync(header, 'utf8');
  const version = ['MAJOR', 'MINOR', 'PATCH']
    .map((part) => new RegExp(`define NODE_${part}_VERSION (\\d+)`).exec(text)?.[1])
    .join('.');
  return version === process.versions.node ? [`--nodedir=${prefix}`] : [];
}

/** Builds these targets of binding.gyp, or all of them. */
async function buildNative(targets = []) {
  const sources = [...filesBelow(join(root, 'native')), join(root, 'binding.gyp')];
  const wrapper = join(root, 'node_modules/node-addon-api/package.json');
  // The witness contains the version.
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const hash = hashOf([...sources, wrapper], `${process.version} ${version}`);
  const stamp = join(root, 'build/.holdfast-sources');
  // After a partial build, the stamp also names its targets.
  const [from, ...built] = existsSync(stamp) ? readFileSync(stamp, 'utf8').split(' ') : [];
  const hasTargets = targets.length > 0 && targets.every((target) => built.includes(target));
  if (from === hash && (built.length === 0 || hasTargets)) return;
  // Without the stamp, an interrupted or failed build cannot pass for an up-to-date one.
  rmSync(stamp, { force: true });
  configureNative([]);
  await makeWithProgress('native build', [...prepareMake([]), ...targets]);
  writeFileSync(stamp, [hash, ...targets].join(' '));
}

function configureNative(environment) {
  quietly('native configure', 'env', [...environment, ...gyp, 'configure', ...headerArgs()]);
}

/** Compiles the engines whose sources are in a folder, with further environment variables. */
export function compileNative(what, folder, variables) {
  const environment = [`--chdir=${folder}`, ...variables];
  configureNative(environment);
  makeNative(what, environment);
}

/** Brings build/Release/ up to date. */
export function makeNative(what, environment = []) {
  quietly(what, 'env', prepareMake(environment));
}

/**
 * Precompiles the header that most sources include, and returns the arguments of `env` that build
 * with it. The flags must be the same as theirs, except for the macro with the name of
 * the target. The compiler looks for the `.gch` file in build/, and uses the header in native/ if
 * the file does not fit.
 */
function prepareMake(environment) {
  const header = 'common/precompiled.h';
  const flags = "$(filter-out '-DNODE_GYP%,$(DEFS_Release)) $(CFLAGS_Release) $(CFLAGS_CC_Release)";
  const rule =
    `${header}.gch: ../native/${header} ../native/common.gypi ../native/hardening.gypi; ` +
    `mkdir -p $(@D) && $(CXX.target) ${flags} -x c++-header $< -o $@`;
  const jobs = `-j${os.availableParallelism()}`;
  const make = [...environment, 'make', '-s', '-C', 'build', 'BUILDTYPE=Release', jobs];
  quietly('native headers', 'env', [...make, `--eval=${rule}`, `${header}.gch`]);
  return [...make, `CXXFLAGS.target=-include ${header}`];
}

const sourceFolders = ['src', 'examples', 'test', 'bench'];

/** Returns the TypeScript source from which a file of dist/ was compiled. */
function sourceOf(output) {
  const path = relative(join(root, 'dist'), output);
  return join(root, path.replace(/\.(js|js\.map|d\.ts)$/, '.ts'));
}

/**
 * Removes files from dist/ whose source is gone, because a deleted test must not run. If an output
 * is missing, it makes the compiler start from scratch, because its incremental mode would not
 * notice.
 */
function tidyDist(compiled) {
  const dist = join(root, 'dist');
  const record = join(dist, '.tsbuildinfo');
  const outputs = [...sourceFolders, ...forwardingFolders].flatMap((folder) =>
    filesBelow(join(dist, folder)),
  );
  const former = forwarders();
  for (const output of outputs) {
    if (!existsSync(sourceOf(output)) && !former.has(output)) rmSync(output);
  }
  removeEmptyFolders(dist);
  const complete = compiled
    .flatMap((folder) => filesBelow(join(root, folder)))
    .filter((file) => file.endsWith('.ts') && !file.endsWith('.d.ts'))
    .filter((file) => !file.startsWith(`${pageSources}/`))
    .every((file) => existsSync(join(dist, relative(root, file).replace(/\.ts$/, '.js'))));
  if (!complete) rmSync(record, { force: true });
}

function removeEmptyFolders(folder) {
  if (!existsSync(folder)) return;
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) removeEmptyFolders(join(folder, entry.name));
  }
  if (readdirSync(folder).length === 0) rmdirSync(folder);
}

/** For the demo, it compiles only src/, and checks no types. */
function buildTypeScript(isForDemo = false) {
  mkdirSync(join(root, 'dist'), { recursive: true });
  tidyDist(isForDemo ? ['src'] : sourceFolders);
  // Checkers repeat much of each other's work, so the default of four only pays with that many processors.
  const checkers = String(Math.min(4, os.availableParallelism()));
  const project = isForDemo ? 'tools/tsconfig.demo.json' : '.';
  const tsc = ['node_modules/typescript/bin/tsc', '-p', project, '--checkers', checkers];
  quietly(isForDemo ? 'compile' : 'types and compile', process.execPath, tsc);
  writeForwarders();
}

/** Programs that are started often: the name in dist/programs/ and the file in dist/src/. */
const programs = {
  'agent-main': 'agent.js',
  alerts: 'alerts/main.js',
  // An agent that is still running after an update with npm starts this program by its name.
  'aside-child': 'subprocess-main.js',
  console: 'console/main.js',
  'directory-child': 'arbiter/directory-child.js',
  guest: 'guest/main.js',
  'holdfast-main': 'cli/main.js',
  'may-remove': 'cli/may-remove-main.js',
  'old-node': 'native/old-node.js',
  rehearsal: 'agent/drill/rehearsal-main.js',
  safekit: 'cli/safekit-main.js',
};

/** Returns a program that looks at the version of Node.js first. An old one would fail on the imports of the real one. */
const guarded = (name) => `const isOld = Number.parseInt(process.versions.node, 10) < ${nodeFloor};
await import(isOld ? './old-node.js' : './${name}-main.js');
`;

/** The options of esbuild for a program that runs in Node.js. */
export const bundleOptions = [
  ...['--bundle', '--splitting', '--format=esm', '--platform=node', '--target=node26'],
  '--log-level=warning',
  // CommonJS packages load the modules of Node with require().
  "--banner:js=import { createRequire as from } from 'node:module'; const require = from(import.meta.url);",
  // Loaded only when a server joins. It is not bundled, because import() of a bundled CommonJS
  // module has no named exports.
  '--external:@peculiar/x509',
];

/**
 * Builds dist/programs/: each program with its packages in a few files instead of some 600, which
 * Node.js loads in two fifths of the processor time. Unused code is left out. For zod, which
 * contains messages in many languages, this works only if it is imported as `* as z`.
 */
function buildPrograms() {
  const args = [
    ...Object.entries(programs).map(([name, file]) => `${name}=dist/src/${file}`),
    ...[...bundleOptions, '--outdir=dist/programs', '--sourcemap', '--sources-content=false'],
  ];
  const sources = filesBelow(join(root, 'dist/src')).filter((file) => file.endsWith('.js'));
  const hash = hashOf([...sources, join(root, 'package-lock.json')], args.join('\n'));
  const folder = join(root, 'dist/programs');
  const stamp = join(folder, '.holdfast-sources');
  if (stampIs(stamp, hash)) return;
  rmSync(folder, { recursive: true, force: true });
  quietly('programs', join(root, 'node_modules/.bin/esbuild'), args);
  for (const name of ['agent', 'holdfast'])
    writeFileSync(join(folder, `${name}.js`), guarded(name));
  writeFileSync(stamp, hash);
}

/** Builds dist/page/ if its sources have changed, or the types of answers that they share. */
function buildConsolePage(checksTypes = true) {
  const shared = [
    'src/api',
    'src/contract',
    'src/messages',
    'tools/lib/page.mjs',
    'package-lock.json',
  ];
  const sources = [pageSources, ...shared.map((path) => join(root, path))];
  const hash = hashOf(
    sources.flatMap((path) => (statSync(path).isFile() ? path : filesBelow(path))),
    checksTypes ? '' : 'unchecked',
  );
  const stamp = join(root, 'dist/.page-sources');
  if (stampIs(stamp, hash)) return;
  rmSync(stamp, { force: true });
  buildPage(checksTypes);
  writeFileSync(stamp, hash);
}

/** Builds dist/manual/ if a page or the generator has changed. */
function buildManualSite() {
  const hash = hashOf(
    manualSources.flatMap((path) => (statSync(path).isFile() ? path : filesBelow(path))),
  );
  const stamp = join(root, 'dist/.manual-sources');
  if (stampIs(stamp, hash)) return;
  rmSync(stamp, { force: true });
  buildManual(hash);
  writeFileSync(stamp, hash);
}

/** Writes the bill of materials that npm packs. */
function writeSbom() {
  const sources = ['build/.holdfast-sources', 'dist/.page-sources', 'tools/lib/sbom.mjs'];
  const hash = hashOf(sources.map((path) => join(root, path)));
  const stamp = join(root, 'dist/.sbom-sources');
  if (stampIs(stamp, hash)) return;
  writeFileSync(join(root, 'dist', sbomName), sbomOfArchive(addons.map(([name]) => name)));
  writeFileSync(stamp, hash);
}

/**
 * Builds everything that `node dist/…` needs, and installs the packages of these groups. Packages
 * that the build itself does not need are installed at the same time as it runs.
 */
export async function build(groups) {
  needNode();
  const isLater = process.getuid() === 0 && lackPackages(groups);
  needPackages(isLater ? ['build'] : groups);
  const others = isLater ? installBeside(groups) : Promise.resolve();
  writeModuleScripts();
  installModules();
  buildTypeScript();
  buildPrograms();
  hardenAddons();
  copyAddons();
  buildConsolePage();
  buildManualSite();
  await buildNative();
  writeSbom();
  await others;
}

/** The targets of binding.gyp that neither the demo nor the tutorial runs. */
const notForDemo = [
  'capture',
  'holdfast-mosquitto',
  'holdfast-replica-faulty',
  'replica_marked',
  'replica_tool',
];

/** Returns all other targets, so that a new engine cannot be forgotten. */
function demoTargets() {
  return filesBelow(join(root, 'native'))
    .filter((file) => file.endsWith('.gypi'))
    .flatMap((file) => readFileSync(file, 'utf8').match(/(?<='target_name': ')[^']+/g) ?? [])
    .filter((target) => !notForDemo.includes(target));
}

/**
 * Builds what the demo needs: no tests, benchmarks or manual. A later `build` reuses the compiled
 * engines and adds the rest. A checkout that has been built completely is kept complete.
 */
export async function buildDemo() {
  if (existsSync(join(root, 'dist', sbomName))) return build(['build']);
  needNode();
  // Without namespaces, the demo is a simulation, and needs the filter only to find out whether BPF is allowed.
  const hasLab = spawnSync('unshare', ['--net', 'true']).status === 0;
  if (!existsSync(join(root, 'build'))) {
    const time = hasLab ? '2 to 4 minutes' : 'about a minute';
    say(`the first build takes ${time} on two processors, and later ones take seconds`);
  }
  needPackages(['build']);
  writeModuleScripts();
  installModules();
  buildTypeScript(true);
  buildPrograms();
  copyAddons();
  buildConsolePage(false);
  await buildNative(hasLab ? demoTargets() : ['filter']);
}

function installBeside(groups) {
  const child = spawn(process.execPath, ['tools/packages.mjs', ...groups], {
    cwd: root,
    stdio: 'inherit',
  });
  return once(child, 'exit').then(([code]) => {
    if (code !== 0) throw new StepError('packages of this machine are missing: see above');
  });
}
