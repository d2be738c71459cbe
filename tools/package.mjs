/**
 * `npm run package -- [--arch A] [--version V] [--node PATH] [--out DIR]`: builds the checkout, and then writes
 * holdfast_V_A.deb and holdfast-witness_V_A.deb.
 *
 *   --arch     amd64 or arm64 (default: that of this machine)
 *   --version  the version of the packages and of their programs (default: the one in package.json)
 *   --node     the Node.js that becomes part of the package (default: see docs/reference/installation.md)
 *   --out      the folder for the packages (default: build/packages)
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { targetArch, toolGroups } from './lib/architecture.mjs';
import { build } from './lib/build.mjs';
import { buildPackages } from './lib/debian.mjs';
import { root, runMain, say, StepError } from './lib/step.mjs';

function readOptions() {
  const text = { type: 'string' };
  try {
    return parseArgs({ options: { arch: text, version: text, node: text, out: text } }).values;
  } catch (error) {
    throw new StepError(
      `${error.message}\nUsage: npm run package -- [--arch A] [--version V] [--node PATH] [--out DIR]`,
    );
  }
}

await runMain(async () => {
  const options = readOptions();
  // npm changes to the root of the checkout, but paths are meant from where it was called.
  const fromCaller = (path) => path && resolve(process.env['INIT_CWD'] ?? '.', path);
  const own = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version;
  const version = (options.version ?? own).trim().replace(/^v/i, '');
  if (!/^\d+\.\d+\.\d+([+~][0-9A-Za-z.+~]+)?$/.test(version)) {
    throw new StepError(`"${version}" is not a version such as 1.2.3, 1.2.3~rc1 or 1.2.3+local1`);
  }
  const arch = targetArch(options.arch);
  await build(['build', 'package', ...toolGroups(arch)]);
  const node = fromCaller(options.node);
  const out = fromCaller(options.out) ?? join(root, 'build/packages');
  for (const file of buildPackages({ version, node, out, arch })) say(file);
});
