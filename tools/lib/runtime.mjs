/** Provides the Node.js of a package, and the addons that must be compiled for it. The engines fit every version. */
import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { compilerVariables, emulator, ownArch, sysroot } from './architecture.mjs';
import { addons, compileAddon, filesBelow, hardeningFile } from './build.mjs';
import { fetchNode, pinsFile } from './conda.mjs';
import { kept } from './kept.mjs';
import { needNode, nodeFloor } from './machine.mjs';
import { root, StepError } from './step.mjs';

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

const ask = ([command, ...args], script, cwd = root) =>
  spawnSync(command, [...args, '-p', script], { cwd, encoding: 'utf8', timeout: 300_000 });

/** Asks a Node.js what it is. If it is for another system, `runner` is the command that runs it. */
function identify(node, arch, runner = []) {
  const command = [...runner, node];
  const answer = ask(
    command,
    '[process.versions.node, process.versions.modules, process.execPath].join("\\n")',
  );
  const [version, abi, program] = (answer.stdout ?? '').trim().split('\n');
  if (answer.status !== 0 || program === undefined) {
    throw new StepError(`${node} is not a Node.js for ${arch} that runs on this machine`);
  }
  needNode(version);
  return { version, abi, program, command, prefix: dirname(dirname(program)) };
}

function pinnedNode() {
  const folder = kept('node', [pinsFile, join(root, 'tools/lib/conda.mjs')], fetchNode);
  const libraries = filesBelow(join(folder, 'lib'));
  return {
    ...identify(join(folder, 'bin/node'), 'amd64'),
    libraries,
    pins: JSON.parse(readFileSync(pinsFile, 'utf8')),
    license: join(folder, 'LICENSE'),
  };
}

/** Only amd64 has a pinned Node.js. A machine of another architecture ships the one that runs the build. */
function usualNode(arch) {
  if (arch === 'amd64') return pinnedNode();
  if (arch === ownArch) return namedNode(process.execPath, arch);
  throw new StepError(
    `the package for ${arch} needs Node.js ${nodeFloor} for that architecture, which Debian does not have. ` +
      'Unpack it from https://nodejs.org/en/download, and run:\n' +
      `  npm run package -- --arch ${arch} --node FOLDER/bin/node`,
  );
}

function namedNode(path, arch) {
  const node = identify(path, arch, arch === ownArch ? [] : emulator(sysroot()));
  const linked = spawnSync('readelf', ['--dynamic', node.program], { encoding: 'utf8' });
  if (/libnode\b/.test(linked.stdout ?? '')) {
    throw new StepError(
      `${path} needs the library libnode of its distribution, so it cannot be part of the package. ` +
        'With --node, name a build from https://nodejs.org/en/download',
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
function compileAddons({ version, prefix }, arch) {
  const config = join(prefix, 'include/node/config.gypi');
  if (!existsSync(config)) {
    throw new StepError(
      `the addons must be compiled for Node.js ${version}, but its headers are not in ${dirname(config)}. ` +
        'Unpack the whole archive from https://nodejs.org/en/download, and name its bin/node',
    );
  }
  const recipes = ['package-lock.json', 'tools/lib/build.mjs', 'tools/lib/runtime.mjs'];
  const sources = [config, hardeningFile, ...recipes.map((file) => join(root, file))];
  return kept(`addons-${version}-${arch}`, sources, (folder) => {
    const names = addons.map(([name]) => name);
    const modules = join(folder, 'node_modules');
    for (const name of [...names, 'nan']) {
      cpSync(join(root, 'node_modules', name), join(modules, name), { recursive: true });
    }
    for (const name of names) {
      // npm's variables would override the options, and assertions would contain the path of the headers.
      const environment = [
        ...['--ignore-environment', `PATH=${dirname(process.execPath)}:/usr/bin:/bin`],
        ...compilerVariables(arch),
        `CXXFLAGS=-ffile-prefix-map=${prefix}=.`,
      ];
      const what = `${name} for Node.js ${version}`;
      compileAddon(what, join(modules, name), environment, [`--nodedir=${prefix}`]);
    }
  });
}

/**
 * Returns the Node.js at this path, or without a path the usual one. Throws unless it can run a release.
 * @param {string} [path]
 * @param {string} [arch]
 * @returns {{ version: string, program: string, libraries: string[], license: string, addonsRoot: string,
 *   command: string[], pins?: Record<string, string> }}
 */
export function runtimeOf(path, arch = ownArch) {
  const node = path === undefined ? usualNode(arch) : namedNode(path, arch);
  const isCompiled =
    path !== undefined && arch === ownArch && node.abi === process.versions.modules;
  const addonsRoot = isCompiled ? root : compileAddons(node, arch);
  const loads = ask(node.command, addons.map(([name]) => `require('${name}')`).join(), addonsRoot);
  if (loads.status !== 0) {
    throw new StepError(`the addons do not load in ${node.program}:\n${loads.stderr}`);
  }
  const warning = endedWarning(node.version);
  if (warning !== null) process.stderr.write(`holdfast: warning: ${warning}\n`);
  return { ...node, addonsRoot };
}
