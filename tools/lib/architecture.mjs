/** The architectures of the packages, by Debian's names, and how this machine builds for arm64. */
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { compileNative } from './build.mjs';
import { kept } from './kept.mjs';
import { root, StepError } from './step.mjs';
import { unpackSysroot } from './sysroot.mjs';

const debianName = (name) => ({ x64: 'amd64', x86_64: 'amd64', aarch64: 'arm64' })[name] ?? name;

export const ownArch = debianName(process.arch);

/** Returns Debian's name of an architecture. Throws unless this machine can build for it. */
export function targetArch(name = ownArch) {
  const arch = debianName(name.trim().toLowerCase());
  if (arch === 'arm64' || (arch === 'amd64' && ownArch === 'amd64')) return arch;
  throw new StepError(
    arch === 'amd64'
      ? `the packages for amd64 cannot be built on ${ownArch}`
      : `there are packages for amd64 and arm64, but none for "${name}"`,
  );
}

/** Returns the further groups of tools/packages.json that building for an architecture needs. */
export const toolGroups = (arch) => [
  ...(arch === 'arm64' ? ['arm64'] : []),
  ...(arch === ownArch ? [] : ['cross']),
];

const libraries = [
  ...['libbpf-dev', 'libpcap0.8-dev', 'libssl-dev', 'libstdc++6', 'libxxhash-dev'],
  ...['libatomic1', 'nlohmann-json3-dev'],
];

/** Returns a folder with the headers and libraries of Debian 12 for arm64. */
export function sysroot() {
  const recipes = ['architecture.mjs', 'sysroot.mjs'].map((file) => join(root, 'tools/lib', file));
  return kept('sysroot', recipes, (folder) => unpackSysroot(folder, 'bookworm', libraries));
}

/** Returns the variables with which node-gyp and its Makefiles compile for an architecture. */
export function compilerVariables(arch) {
  if (arch === ownArch) return [];
  const flags = `--sysroot=${sysroot()} -ffile-prefix-map=${sysroot()}=`;
  return [`CXX=aarch64-linux-gnu-g++ ${flags}`, 'AR=aarch64-linux-gnu-ar', 'npm_config_arch=arm64'];
}

/** Returns the command that runs a program for arm64 with the libraries in a folder. */
export const emulator = (folder) => ['qemu-aarch64', '-cpu', 'neoverse-n1', '-L', folder];

/** Returns a folder whose build/Release has the engines, compiled for an architecture. */
export function enginesRoot(arch) {
  if (arch === ownArch) return root;
  // node-gyp builds beside the sources. Their copies keep their dates, so make repeats nothing.
  const folder = join(root, 'build', arch);
  for (const path of ['native', 'binding.gyp', 'package.json']) {
    rmSync(join(folder, path), { recursive: true, force: true });
    cpSync(join(root, path), join(folder, path), { recursive: true, preserveTimestamps: true });
  }
  compileNative(`native build for ${arch}`, folder, compilerVariables(arch));
  return folder;
}
