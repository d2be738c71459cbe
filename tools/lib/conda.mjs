/** Makes a Node.js that runs from any folder, from the packages of conda-forge that tools/runtime.json pins. */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { filesBelow } from './build.mjs';
import { write } from './release.mjs';
import { quietly, root, StepError } from './step.mjs';

/** The SHA-256 of each package, by `name=version=build`. */
export const pinsFile = join(root, 'tools/runtime.json');

/**
 * OpenSSL reads its configuration, authorities and modules below the prefix of its build, which is in /home. With this
 * prefix, it finds Debian's /usr/lib/ssl instead, and looks only where nobody but root can write.
 */
const serverPrefix = '/usr/lib';

const gccNotice = (library) => (folder, version) =>
  `${library} is part of GCC ${version}, copyright Free Software Foundation, Inc.\n` +
  `Its source is at https://gcc.gnu.org/pub/gcc/releases/gcc-${version}/, and the recipe of\n` +
  'this build is at https://github.com/conda-forge/ctng-compilers-feedstock.\n' +
  'Its license is /usr/share/common-licenses/GPL-3, with the following exception.\n\n' +
  filesBelow(join(folder, 'share/licenses'))
    .map((file) => readFileSync(file, 'utf8'))
    .join('\n');

/** The terms of the packages that come without a file in info/licenses. */
const notices = {
  libgcc: gccNotice('libgcc'),
  libsqlite: () => 'SQLite is in the public domain: https://sqlite.org/copyright.html\n',
  libstdcxx: gccNotice('libstdc++'),
};

/** Downloads and unpacks packages into a folder. Nothing is installed, so none of their scripts runs. */
function download(specs, cache) {
  if (spawnSync('micromamba', ['--version']).error !== undefined) {
    throw new StepError(
      'the package gets its Node.js from conda-forge, but micromamba is not on the PATH. Either install it ' +
        '(https://mamba.readthedocs.io), or unpack Node.js 26 for Linux x64 from https://nodejs.org/en/download and run:\n' +
        '  npm run package -- --node FOLDER/bin/node',
    );
  }
  quietly('Node.js from conda-forge', 'env', [
    ...[
      `CONDA_PKGS_DIRS=${cache}`,
      'micromamba',
      'create',
      '--yes',
      '--download-only',
      '--no-deps',
    ],
    ...['--root-prefix', join(cache, 'root'), '--prefix', join(cache, 'unused')],
    ...['--override-channels', '--channel', 'conda-forge', ...specs],
  ]);
}

/** Returns the pinned packages with their folders in a cache. Throws unless each archive has its checksum. */
export function verified(pins, cache) {
  const files = filesBelow(cache);
  return Object.entries(pins).map(([spec, wanted]) => {
    const file = `${spec.replaceAll('=', '-')}.conda`;
    const archive = files.find((path) => basename(path) === file);
    if (archive === undefined) throw new StepError(`micromamba did not download ${file}`);
    const found = createHash('sha256').update(readFileSync(archive)).digest('hex');
    if (found !== wanted) {
      throw new StepError(
        `${file} has the SHA-256 ${found}, but tools/runtime.json pins ${wanted}`,
      );
    }
    const [name, version] = spec.split('=');
    return { spec, name, version, folder: archive.replace(/\.conda$/, '') };
  });
}

/** Reads a binary of a package, and replaces the prefix of its build as conda does: each C string keeps its place. */
function relocated(folder, path) {
  const { paths } = JSON.parse(readFileSync(join(folder, 'info/paths.json'), 'utf8'));
  const prefix = paths.find((entry) => entry.file_mode === 'binary')?.prefix_placeholder;
  const bytes = readFileSync(join(folder, path));
  if (prefix === undefined) return bytes;
  for (let at = bytes.indexOf(prefix); at !== -1; at = bytes.indexOf(prefix, at)) {
    const text = bytes.toString('latin1', at, bytes.indexOf(0, at));
    bytes.write(text.replaceAll(prefix, serverPrefix).padEnd(text.length, '\0'), at, 'latin1');
  }
  return bytes;
}

/** Copies a binary and the libraries that it needs. Those that no package has, such as glibc, are the server's. */
function copyLinked(packages, path, to) {
  const owner = packages.find(({ folder }) => existsSync(join(folder, path)));
  if (owner === undefined || existsSync(join(to, path))) return;
  write(join(to, path), relocated(owner.folder, path), 0o755);
  const headers = execFileSync('objdump', ['-p', join(to, path)], { encoding: 'utf8' });
  for (const [, name] of headers.matchAll(/NEEDED +(\S+)/g))
    copyLinked(packages, `lib/${name}`, to);
}

function licenseOf({ spec, name, version, folder }) {
  const texts = filesBelow(join(folder, 'info/licenses')).map((file) => readFileSync(file, 'utf8'));
  const text = texts.join('\n') || notices[name]?.(folder, version);
  if (text === undefined)
    throw new StepError(`${spec} has no license that could be shipped with it`);
  return `==== ${spec}, as built by conda-forge ====\n\n${text}`;
}

/** Writes bin/node, lib/, include/node/ and LICENSE into a new folder. */
export function fetchNode(to) {
  const pins = JSON.parse(readFileSync(pinsFile, 'utf8'));
  const cache = join(to, 'cache');
  download(Object.keys(pins), cache);
  const packages = verified(pins, cache);
  copyLinked(packages, 'bin/node', to);
  write(join(to, 'LICENSE'), packages.map(licenseOf).join('\n'));
  for (const [owner, headers] of Object.entries({ nodejs: 'include/node', libuv: 'include' })) {
    const { folder } = packages.find(({ name }) => name === owner);
    cpSync(join(folder, headers), join(to, 'include/node'), { recursive: true });
  }
  rmSync(cache, { recursive: true });
}
