/**
 * Writes bills of materials in the format CycloneDX 1.5. They list what a package contains, and not the libraries that
 * it takes from the system. `npm sbom` would miss the page, Node.js and all that is compiled in.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './step.mjs';

export const sbomName = 'sbom.cdx.json';

const readJson = (path) => JSON.parse(readFileSync(join(root, path), 'utf8'));

function component(type, name, version, license, qualifiers = '') {
  const release = version === undefined ? '' : `@${encodeURIComponent(version)}`;
  const purl = `pkg:${type}/${name.split('/').map(encodeURIComponent).join('/')}${release}${qualifiers}`;
  const licenses = license && [{ expression: license }];
  return { type: 'library', 'bom-ref': purl, name, version, purl, licenses };
}

/** Returns the files whose code esbuild has put into a bundle. Unless it minifies, it names each in a comment. */
export function sourcesOfBundle(file) {
  return readFileSync(file, 'utf8').match(/(?<=^\/\/ )\S*node_modules\/\S+$/gm) ?? [];
}

/** Returns the packages that contain these paths, and those that are part of the page, the manual and the addons. */
export function npmComponents(paths) {
  const { packages } = readJson('package-lock.json');
  const page = ['dist/.page.json', 'dist/.manual.json']
    .flatMap((record) => Object.values(readJson(record).outputs))
    .flatMap(({ inputs }) => Object.keys(inputs));
  const folders = [...paths, ...page, 'node_modules/nan', 'node_modules/node-addon-api'].flatMap(
    (path) => /(?:node_modules\/.*)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? [],
  );
  return [...new Set(folders)].flatMap((folder) => {
    const { name, version, license, licenses } = readJson(`${folder}/package.json`);
    const digest = /sha512-(\S+)/.exec(packages[folder].integrity ?? '')?.[1];
    const hashes = digest && [
      { alg: 'SHA-512', content: Buffer.from(digest, 'base64').toString('hex') },
    ];
    const own = { ...component('npm', name, version, license ?? licenses?.[0].type), hashes };
    // This package does not say which version it was compiled from.
    return name === 'libxml2-wasm' ? [own, component('generic', 'libxml2', undefined, 'MIT')] : own;
  });
}

/** Returns the libraries that are compiled into the programs of each package. `variables` may choose the compiler. */
export function staticComponents(variables = []) {
  const input = '#include <xxhash.h>\n#include <nlohmann/json.hpp>\n';
  const command = [...variables, 'sh', '-c', '${CXX:-g++} -E -dM -x c++ -'];
  const macros = execFileSync('env', command, { input, encoding: 'utf8' });
  const version = (prefix, ...parts) =>
    parts.map((part) => new RegExp(`#define ${prefix}${part} (\\d+)`).exec(macros)[1]).join('.');
  const gcc = version('__GNUC', '__', '_MINOR__', '_PATCHLEVEL__');
  const json = version('NLOHMANN_JSON_VERSION_', 'MAJOR', 'MINOR', 'PATCH');
  const xxhash = version('XXH_VERSION_', 'MAJOR', 'MINOR', 'RELEASE');
  const witness = [
    component('generic', 'libstdc++', gcc, 'GPL-3.0-or-later WITH GCC-exception-3.1'),
    component('generic', 'nlohmann-json', json, 'MIT'),
  ];
  return { witness, server: [...witness, component('generic', 'xxhash', xxhash, 'BSD-2-Clause')] };
}

/** The entries of `process.versions` that are no part within Node.js. */
const notParts = ['node', 'modules', 'napi', 'unicode'];
/** The pinned Node.js loads these from packages of their own, and reports only what it was compiled against. */
const pinnedParts = ['ares', 'brotli', 'icu', 'nghttp2', 'openssl', 'sqlite', 'uv', 'zlib', 'zstd'];
const npmParts = ['acorn', 'amaro', 'undici'];

/** Returns a Node.js of `runtimeOf` with its libraries. */
export function nodeComponents({ version, command: [program, ...args], pins }) {
  const node = {
    ...component('generic', 'node', version, 'MIT'),
    type: 'application',
    cpe: `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`,
  };
  const versions = execFileSync(program, [...args, '-p', 'JSON.stringify(process.versions)']);
  const leftOut = pins === undefined ? notParts : [...notParts, ...pinnedParts];
  const parts = Object.entries(JSON.parse(versions))
    .filter(([name, of]) => of !== '' && !leftOut.includes(name))
    .map(([name, of]) => component(npmParts.includes(name) ? 'npm' : 'generic', name, of));
  const pinned = Object.entries(pins ?? {}).map(([spec, content]) => {
    const [name, of, build] = spec.split('=');
    const qualifiers = `?build=${build}&channel=conda-forge`;
    return {
      ...component('conda', name, of, undefined, qualifiers),
      hashes: [{ alg: 'SHA-256', content }],
    };
  });
  return [node, ...parts, ...pinned];
}

/** Returns the text of a bill. It has neither a date nor a serial number, so that every build gives the same one. */
export function sbomOf(name, version, components) {
  const own = {
    ...component('generic', name, version, readJson('package.json').license),
    type: 'application',
  };
  const byPurl = new Map(components.map((one) => [one.purl, one]));
  const purls = [...byPurl.keys()].sort();
  const bill = {
    bomFormat: 'CycloneDX',
    specVersion: '1.5',
    version: 1,
    metadata: { component: own },
    components: purls.map((purl) => byPurl.get(purl)),
    dependencies: [{ ref: own.purl, dependsOn: purls }],
  };
  return `${JSON.stringify(bill, null, 2)}\n`;
}

/** Returns the bill of npm's archive, which has the bundled dependencies and copies of these addons, but no Node.js. */
export function sbomOfArchive(addons) {
  const { name, version } = readJson('package.json');
  const { packages } = readJson('package-lock.json');
  const bundled = Object.keys(packages).filter((folder) => packages[folder].inBundle);
  const folders = [...bundled, ...addons.map((addon) => `node_modules/${addon}`)];
  return sbomOf(name, version, [...npmComponents(folders), ...staticComponents().server]);
}
