/**
 * `npm run test:vm`: runs the tests of test/vm, which boot Debian's own kernels under qemu. `npm run test:vm --
 * PATTERN …` runs only the files whose path contains one of the patterns. Kernels and disks are kept in build/vm.
 */
import { toolGroups } from './lib/architecture.mjs';
import { build } from './lib/build.mjs';
import { debianKernels } from './lib/debian-kernels.mjs';
import { arm64GuestImage, guestImage } from './lib/guest-image.mjs';
import { inForeground, runMain, StepError } from './lib/step.mjs';
import { arm64TestPackages, testPackages } from './lib/test-packages.mjs';
import { checkPatterns, compiled, testFiles } from './lib/tiers.mjs';

const isVerifier = (file) => file.endsWith('/verifier.test.ts');
const isArm64 = (file) => file.endsWith('/arm64.test.ts');
const needsPackage = (file) =>
  !isVerifier(file) && !/\/(?:durability|volume)\.test\.ts$/.test(file);

await runMain(async () => {
  if (process.getuid() !== 0)
    throw new StepError('these tests boot servers, which only root can do');
  const patterns = process.argv.slice(2);
  const files = testFiles(['vm'], patterns);
  checkPatterns(['vm'], patterns);

  const needsServers = !files.every(isVerifier);
  const forArm64 = files.some(isArm64) ? ['vm-arm64', ...toolGroups('arm64')] : [];
  await build(['build', 'kernels', ...(needsServers ? ['package', 'vm'] : []), ...forArm64]);
  if (files.some(isVerifier)) debianKernels();
  if (needsServers) guestImage();
  if (files.some(needsPackage)) testPackages();
  if (files.some(isArm64)) {
    arm64GuestImage();
    arm64TestPackages();
  }
  const runner = ['--enable-source-maps', 'tools/lib/tests.mjs'];
  return inForeground(process.execPath, [...runner, ...files.map(compiled)]);
});
