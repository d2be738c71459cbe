/**
 * `npm run bench -- NAME [arguments]`: runs a benchmark, or lists all of them if no name is given.
 */
import { build } from './lib/build.mjs';
import { libvirtRoots } from './lib/debian-roots.mjs';
import { needPackages } from './lib/machine.mjs';
import { inForeground, runMain } from './lib/step.mjs';

await runMain(async () => {
  const args = process.argv.slice(2);
  await build(['build', 'lab', 'bench', ...(args.includes('--peers') ? ['peers'] : [])]);
  if (args[0] === 'guest-move') {
    needPackages(['package-test', 'test']);
    libvirtRoots();
  }
  return inForeground(process.execPath, ['dist/bench/main.js', ...args]);
});
