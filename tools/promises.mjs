/**
 * `node tools/promises.mjs`, after `npm run build`: reads from the history what the releases have
 * promised, and writes the fixtures that guard those promises. The build exports the modules that
 * test/fixtures/released-exports.json lists.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { exportsOf } from '../dist/test/support/house/exports.js';
import { references } from '../dist/test/support/house/promised.js';
import { root } from './lib/step.mjs';

/** The releases of which every file could be imported. This list is final. */
const openReleases = ['7f0991c', '7e58bb78', '8f956a3e'];
/** Append each new release here. */
const releases = [...openReleases, 'dda1a99c'];

/** The internals of 7f0991c that 7e58bb78 had already replaced. Never add to this list. */
const withdrawn = {
  'src/api/join': 'fetchCa open splitAddr',
  'src/arbiter/fence-agent': 'readSwitch',
  'src/checkers/address': 'whyNoInterface',
  'src/checkers/processes': 'probeProcesses',
  'src/core/bits': 'addBucket countBuckets fullMaps hasBucket ownerMaps validMask',
  'src/core/farm-member': 'statusOf',
  'src/core/mirror-undone': 'undone',
  'src/host/face': 'pairVerbs',
  'src/host/mirror': 'HostedMirror',
  'src/host/mirror-events': 'toldError',
  'src/host/node': 'loadCluster',
  'src/host/pair': 'HostedPair',
  'src/host/pair-checks': 'PairChecks',
  'src/host/pair-data': 'PairData',
  'src/host/pair-engine': 'PairEngine',
  'src/host/pair-loop': 'PairLoop',
  'src/host/pair-rules': 'RuleTimes lookedAt',
  'src/host/pair-scripts': 'PairScripts',
  'src/host/pair-shown': 'pairStatus',
  'src/host/pair-state': 'PairRecord PairRuntimeFile',
  'src/host/pairs': 'Pairs isDecided',
};

const git = (...args) => execFileSync('git', args, { cwd: root, encoding: 'utf8' });
const read = (path) => readFileSync(join(root, path), 'utf8');
const write = (path, text) => writeFileSync(join(root, path), text);
const writeJson = (path, value) => write(path, `${JSON.stringify(value, null, 1)}\n`);
const union = (some = [], others = []) => [...new Set([...some, ...others])];

function treeOf(commit) {
  const files = git('ls-tree', '-r', '--name-only', commit).trim().split('\n');
  return { files, text: (path) => git('show', `${commit}:${path}`) };
}

/** Returns the names that each compiled module has exported, by the path of its source. */
function releasedModules(trees) {
  const modules = {};
  for (const { files, text } of trees) {
    const hasTypes = JSON.parse(text('tsconfig.json')).compilerOptions.declaration === true;
    for (const file of files) {
      const [, path] = /^((?:src|bench|sim|demo|compat|examples)\/[^.]+)\.ts$/.exec(file) ?? [];
      if (path === undefined) continue;
      const names = exportsOf(path, (one) => text(`${one}.ts`));
      const usable = names.filter((name) => hasTypes || !name.startsWith('type '));
      modules[path] = union(modules[path], usable);
    }
    if (!files.includes('tools/former-paths.json')) continue;
    for (const name of Object.keys(JSON.parse(text('tools/former-paths.json'))))
      modules[`src/${name}`] ??= [];
  }
  for (const [path, names] of Object.entries(withdrawn)) {
    modules[path] = modules[path].filter((name) => !names.split(' ').includes(name));
    if (modules[path].length === 0) delete modules[path];
  }
  return modules;
}

/** Returns the files that npm has packed as they are. */
function packedFiles({ files, text }) {
  const listed = [
    ...JSON.parse(text('package.json')).files,
    'package.json',
    'README.md',
    'LICENSE',
  ];
  const packed = new RegExp(`^(${listed.join('|').replaceAll('*', '[^/]*')})(/|$)`);
  return files.filter((file) => packed.test(file));
}

/** Returns whether programs can reach this file by its path. The manual's pages may come and go. */
function isPromised(file) {
  try {
    import.meta.resolve(`holdfast/${file}`);
    return !file.startsWith('docs/');
  } catch (error) {
    if (error.code !== 'ERR_PACKAGE_PATH_NOT_EXPORTED') throw error;
    return false;
  }
}

function addPromises() {
  const file = 'test/fixtures/promised.json';
  const promised = JSON.parse(read(file));
  const trees = releases.map(treeOf);
  for (const { files, text } of trees) {
    for (const [page, namesOf] of Object.entries(references)) {
      if (!files.includes(page)) continue;
      const sections = (promised.pages[page] ??= {});
      for (const [section, names] of Object.entries(namesOf(text(page))))
        sections[section] = union(sections[section], names);
    }
  }
  const files = union(promised.files, trees.flatMap(packedFiles).filter(isPromised)).sort();
  writeJson(file, { ...promised, releases, files });
}

const modules = releasedModules(openReleases.map(treeOf));
const paths = Object.keys(modules).sort();
writeJson(
  'test/fixtures/released-exports.json',
  Object.fromEntries(paths.map((path) => [path, modules[path].sort().join(', ')])),
);
addPromises();
