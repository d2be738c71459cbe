/** Provides the Node.js of a package, and the addons that must be compiled for it. The engines fit every version. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { addons, filesBelow, hashOf } from './build.mjs';
import { fetchNode, pinsFile } from './conda.mjs';
import { needNode } from './machine.mjs';
import { quietly, root, StepError } from './step.mjs';

const store = join(root, 'build/runtime');

/** Returns a folder of build/runtime, which `make` fills unless that was done from the same sources before. */
function kept(name, sources, make) {
  const folder = join(store, `${name}-${hashOf(sources).slice(0, 12)}`);
  if (existsSync(folder)) return folder;
  mkdirSync(store, { recursive: true });
  const scratch = mkdtempSync(join(store, 'new-'));
  try {
    make(scratch);
    // Another build may have been faster.
    if (!existsSync(folder)) renameSync(scratch, folder);
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return folder;
}

/** Returns the last day on which a major version of Node.js gets security fixes, by the schedule of nodejs/Release. */
function endOfLife(major) {
  // From 27 on, there is one version a year, and each has long-term support.
  if (major >= 27) return `${2003 + major}-04-30`;
  return major % 2 === 0 ? `${2016 + major / 2}-04-30` : `${2014 + (major - 1) / 2}-06-01`;
}

/** Returns a warning if this version of Node.js has ended, or else null. */
export function endedWarning(version, now = new Date()) {
  const end = endOfLife(Number.parseInt(version, 10));
  if (now.toISOString().slice(0, 10) <= end) return null;
  return (
    `Node.js ${version} has had no security fixes since ${end}, and the package runs it as root. ` +
    'Build the package with a maintained version: see docs/operate/install.md.'
  );
}

const ask = (node, script, cwd = root) =>
  spawnSync(node, ['-p', script], { cwd, encoding: 'utf8', timeout: 60_000 });

function identify(node) {
  const answer = ask(
    node,
    '[process.versions.node, process.versions.modules, process.execPath].join("\\n")',
  );
  const [version, abi, program] = (answer.stdout ?? '').trim().split('\n');
  if (answer.status !== 0 || program === undefined) {
    throw new StepError(`${node} is not a Node.js that runs on this machine`);
  }
  needNode(version);
  return { version, abi, program, prefix: dirname(dirname(program)) };
}

function pinnedNode() {
  const folder = kept('node', [pinsFile, join(root, 'tools/lib/conda.mjs')], fetchNode);
  const libraries = filesBelow(join(folder, 'lib'));
  return { ...identify(join(folder, 'bin/node')), libraries, license: join(folder, 'LICENSE') };
}

function namedNode(path) {
  const node = identify(path);
  if (/libnode\b/.test(spawnSync('ldd', [node.program], { encoding: 'utf8' }).stdout ?? '')) {
    throw new StepError(
      `${path} needs the library libnode of its distribution, so it cannot be part of the package. ` +
        'Leave out --node, or name a build from https://nodejs.org/en/download',
    );
  }
  const places = ['LICENSE', 'share/doc/nodejs/LICENSE', 'share/doc/nodejs/copyright'];
  const paths = places.map((place) => join(node.prefix, place));
  const license = paths.find((each) => existsSync(each));
  if (license === undefined) {
    throw new StepError(
      `the license of ${path} must be shipped with it, but ${paths[0]} is missing`,
    );
  }
  return { ...node, libraries: [], license };
}

/** Returns a folder whose node_modules has the addons, compiled for this Node.js. */
function compileAddons({ version, program, prefix }) {
  const config = join(prefix, 'include/node/config.gypi');
  if (!existsSync(config)) {
    throw new StepError(
      `the addons must be compiled for Node.js ${version}, but its headers are not in ${dirname(config)}. ` +
        'Unpack the whole archive from https://nodejs.org/en/download, and name its bin/node',
    );
  }
  const recipes = ['package-lock.json', 'tools/lib/build.mjs', 'tools/lib/runtime.mjs'];
  const sources = [config, ...recipes.map((file) => join(root, file))];
  return kept(`addons-${version}`, sources, (folder) => {
    const names = addons.map(([name]) => name);
    const modules = join(folder, 'node_modules');
    for (const name of [...names, 'nan']) {
      cpSync(join(root, 'node_modules', name), join(modules, name), { recursive: true });
    }
    for (const name of names) {
      // npm's variables would override the options, and assertions would contain the path of the headers.
      quietly(`${name} for Node.js ${version}`, 'env', [
        ...['--ignore-environment', `PATH=${dirname(program)}:/usr/bin:/bin`],
        `CXXFLAGS=-ffile-prefix-map=${prefix}=.`,
        ...[program, join(root, 'node_modules/node-gyp/bin/node-gyp.js'), 'rebuild'],
        ...[`--directory=${join(modules, name)}`, `--nodedir=${prefix}`],
      ]);
    }
  });
}

/**
 * Returns the Node.js at this path, or without a path the pinned one. Throws unless it can run a release.
 * @param {string} [path]
 * @returns {{ version: string, program: string, libraries: string[], license: string, addonsRoot: string }}
 */
export function runtimeOf(path) {
  const node = path === undefined ? pinnedNode() : namedNode(path);
  const isCompiled = path !== undefined && node.abi === process.versions.modules;
  const addonsRoot = isCompiled ? root : compileAddons(node);
  const loads = ask(node.program, addons.map(([name]) => `require('${name}')`).join(), addonsRoot);
  if (loads.status !== 0) {
    throw new StepError(`the addons do not load in ${node.program}:\n${loads.stderr}`);
  }
  const warning = endedWarning(node.version);
  if (warning !== null) process.stderr.write(`holdfast: warning: ${warning}\n`);
  return { ...node, addonsRoot };
}
