/** Lays out a release: the files of a built checkout that a server needs, with a Node.js of their own. */
import {
  chmodSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { addons, bundleOptions, filesBelow } from './build.mjs';
import { npmComponents, sourcesOfBundle } from './sbom.mjs';
import { quietly, root } from './step.mjs';

const engines = [
  ...['beat.node', 'capture.node', 'filter.node', 'link.node', 'process.node'],
  ...['farm.bpf.o', 'farm_conntrack.bpf.o', 'tunnel.bpf.o', 'guest.bpf.o', 'filter_bench.bpf.o'],
  ...['holdfastd', 'holdfast-probe', 'holdfast-replica', 'holdfast-witness'],
  ...['holdfast-observer', 'observer.bpf.o'],
  ...['holdfast-mosquitto.so', 'holdfast-host-name.so', 'lab_tool', 'replica_tool'],
];
const folders = ['dist/programs', 'dist/page', 'dist/manual', 'modules', 'presets', 'schema'];
/** The benchmarks read these. */
const benchFolders = ['bench/report/assets', 'test/fixtures/modules'];
/** The addons that load in only one major version of Node.js. */
const boundAddons = addons.map(([name]) => name);
/** The packages that the programs load at run time. All others are in the bundles. */
const unbundled = [...boundAddons, '@peculiar/x509', 'benchmark', 'uplot'];

const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));

/** Writes a file, and creates its folder first. */
export function write(path, content, mode = 0o644) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  chmodSync(path, mode);
}

/** Copies a file or a folder of the checkout, without hidden files. */
export function copy(from, to, isWanted = () => true) {
  const filter = (path) => !basename(path).startsWith('.') && isWanted(path);
  cpSync(join(root, from), to, { recursive: true, dereference: true, filter });
}

/** Returns the folders of these packages and of all that they need, as package-lock.json names them. */
function withDependencies(names) {
  const { packages } = readJson('package-lock.json');
  const found = new Set();
  const add = (name, from) => {
    const folder = join(from, 'node_modules', name);
    if (packages[folder] === undefined) {
      if (from !== '.') add(name, dirname(from));
      return;
    }
    // nan contains only headers for the compiler.
    if (name === 'nan' || found.has(folder)) return;
    found.add(folder);
    const { dependencies, peerDependencies, peerDependenciesMeta } = packages[folder];
    for (const next of Object.keys({ ...dependencies, ...peerDependencies }))
      if (peerDependenciesMeta?.[next]?.optional !== true) add(next, folder);
  };
  for (const name of names) add(name, '.');
  return [...found].sort();
}

/** Returns whether Node.js may load this file of a package, or has to look into this folder. */
function isLoaded(path) {
  if (statSync(path).isDirectory()) {
    return !/\/(tests?|examples?|obj\.target|es2015|esm5|esm2015|lodash\/fp)$/.test(path);
  }
  if (path.includes('/lodash/')) return /\/(lodash\.js|package\.json)$/.test(path);
  return /\.([cm]?js|css|json|node)$/.test(path);
}

/** Copies the licenses of all packages whose code is in a release. */
export function copyLicenses(folder) {
  const names = [
    ...Object.keys(readJson('package.json').dependencies),
    ...boundAddons,
    'preact',
    '@preact/signals',
    'minisearch',
  ];
  for (const from of withDependencies(names)) {
    const files = readdirSync(join(root, from)).sort();
    // A package without such a file states its license in its README.
    const file = [/^licen[cs]e/i, /^readme/i].flatMap((name) =>
      files.filter((one) => name.test(one)),
    )[0];
    const name = from.replaceAll(/node_modules\/|@/g, '').replaceAll('/', '-');
    if (file !== undefined)
      write(join(folder, `${name}.txt`), readFileSync(join(root, from, file)));
  }
}

/**
 * Returns a command that both the shell and Node.js can run. The shell hands it to the Node.js beside it, so that
 * another Node.js on the PATH does not matter.
 */
const launcher = (name) => `#!/bin/sh
':' //; exec "$(dirname "$(readlink -f "$0")")/node" "$0" "$@"
import './${name}.js';
`;

/** Bundles the benchmarks, which a checkout runs with all of node_modules. Those that are made of tests stay out. */
function bundleBenchmarks(folder) {
  const scripts = readdirSync(join(root, 'dist/bench/resync')).filter((file) =>
    file.endsWith('.js'),
  );
  quietly('benchmarks', join(root, 'node_modules/.bin/esbuild'), [
    ...['dist/bench/main.js', ...scripts.map((file) => `dist/bench/resync/${file}`)],
    ...[
      ...bundleOptions,
      '--external:./dist/bench/faults.js',
      '--external:./dist/bench/guest-move.js',
      '--external:./dist/bench/rest.js',
      `--outdir=${folder}`,
    ],
  ]);
}

/** Writes a release into a new folder, with the engines in `built`. Its id is added when the package is built. */
export function layOutRelease(folder, { version, node, built }) {
  const { name, description, license, type } = readJson('package.json');
  const manifest = { name, version, description, license, type };
  write(join(folder, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
  for (const path of [...folders, ...benchFolders]) copy(path, join(folder, path));
  for (const engine of engines) cpSync(join(built, engine), join(folder, 'build/Release', engine));
  for (const path of withDependencies(unbundled)) copy(path, join(folder, path), isLoaded);
  copy('packaging/libexec', join(folder, 'libexec'));
  for (const file of readdirSync(join(root, 'bin'))) {
    const text = readFileSync(join(root, 'bin', file), 'utf8');
    if (text.startsWith('#!/usr/bin/env node\n')) {
      write(join(folder, 'bin', `${file}.js`), text.replace(/^#!.*\n/, ''));
      write(join(folder, 'bin', file), launcher(file), 0o755);
    } else {
      copy(`bin/${file}`, join(folder, 'bin', file));
    }
  }
  cpSync(node.program, join(folder, 'bin/node'));
  for (const library of node.libraries) cpSync(library, join(folder, 'lib', basename(library)));
  for (const [addon, file] of addons) {
    const path = join('node_modules', addon, file);
    cpSync(join(node.addonsRoot, path), join(folder, path));
  }
  bundleBenchmarks(join(folder, 'dist/bench'));
}

/** Returns the packages of npm whose code is in the release in this folder, for its bill of materials. */
export function npmComponentsOf(folder) {
  const bundles = filesBelow(join(folder, 'dist')).filter((file) => file.endsWith('.js'));
  return npmComponents([...withDependencies(unbundled), ...bundles.flatMap(sourcesOfBundle)]);
}
