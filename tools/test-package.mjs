/**
 * `npm run test:package`: builds the Debian packages, and runs the tests of test/package, which install them on bare
 * servers. Meanwhile it has lintian check them, and builds them again in another folder to compare the two.
 * `npm run test:package -- PATTERN …` runs only the test files whose path contains one of the patterns; `lintian` and
 * `reproducible` name those two checks. What has been built is kept below build/.
 */
import { join } from 'node:path';
import { beside } from './lib/beside.mjs';
import { build } from './lib/build.mjs';
import { inMemory } from './lib/memory.mjs';
import { isInterruption, root, runMain, say, StepError } from './lib/step.mjs';
import {
  checkPatterns,
  compiled,
  matches,
  mentions,
  needsDocker,
  needsLibvirt,
  needsRelease,
  needsTrixieApplications,
  releases,
  testFiles,
} from './lib/tiers.mjs';

/** Runs a function of a file in tools/lib in a process of its own. Resolves with whether it has succeeded. */
async function job(nice, file, name) {
  const script = `import { runMain } from './tools/lib/step.mjs';
    import { ${name} } from './tools/lib/${file}';
    await runMain(() => void ${name}());`;
  const { code, said } = await beside(nice, process.execPath, [
    '--input-type=module',
    '-e',
    script,
  ]);
  process.stdout.write(said);
  return code === 0;
}

async function buildReleases(names) {
  for (const name of names) if (!(await job(10, 'released-versions.mjs', name))) return false;
  return true;
}

async function runTests(files) {
  if (files.length === 0) return true;
  const runner = ['--enable-source-maps', join(root, 'tools/lib/tests.mjs')];
  const code = await inMemory(process.execPath, [...runner, ...files.map(compiled)]);
  if (isInterruption(code)) process.exit(code);
  return code === 0;
}

await runMain(async () => {
  if (process.getuid() !== 0)
    throw new StepError('these tests boot servers, which only root can do');
  const patterns = process.argv.slice(2);
  const files = testFiles(['package'], patterns);
  const checks = ['lintian', 'reproducible'].filter((name) => matches(name, patterns));
  checkPatterns(
    ['package'],
    patterns.filter((pattern) => !checks.some((name) => name.includes(pattern))),
  );
  await build(['build', 'lab', 'package', 'package-test', 'test']);
  say(`${files.length} test files`);

  // The tests that do without the released versions and Debian 13 begin while those are still being made.
  const withRelease = releases.flatMap((name) => files.filter(needsRelease(name)));
  const withTrixie = files.filter((file) => mentions(file, /trixie: true/));
  const withPresets = files.filter(needsTrixieApplications);
  const late = [...new Set([...withRelease, ...withTrixie, ...withPresets])];
  const early = files.filter((file) => !late.includes(file));
  const needsServers = files.some((file) => mentions(file, /\/servers\.ts'/));
  const released = buildReleases(releases.filter((name) => files.some(needsRelease(name))));
  const roots = !needsServers || job(0, 'debian-roots.mjs', 'debianRoots');
  const packages =
    (!needsServers && checks.length === 0) || job(0, 'test-packages.mjs', 'testPackages');
  if (!(await packages) || !(await roots)) process.exit(1);
  if (files.some(needsDocker) && !(await job(0, 'debian-roots.mjs', 'dockerRoots')))
    process.exit(1);
  if (files.some(needsLibvirt) && !(await job(0, 'debian-roots.mjs', 'libvirtRoots')))
    process.exit(1);
  const needsArchive = files.some((file) => mentions(file, /roots, 'archive'/));
  if (needsArchive && !(await job(0, 'debian-roots.mjs', 'debianArchive'))) process.exit(1);
  const trixie =
    withPresets.length > 0
      ? job(10, 'debian-roots.mjs', 'trixieApplicationsRoot')
      : withTrixie.length === 0 || job(10, 'debian-roots.mjs', 'trixieRoot');

  // One check after the other, and only when the released versions are built: the tests need processor time, too.
  const checked = (async () => {
    await released;
    const results = [];
    for (const name of checks) results.push(await job(19, 'test-packages.mjs', name));
    return results;
  })();
  const results = [
    await runTests(early),
    await trixie,
    (await released) && (await runTests(late)),
    ...(await checked),
  ];
  if (results.includes(false)) throw new StepError('the tests of the packages failed: see above');
});
