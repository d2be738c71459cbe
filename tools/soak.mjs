/**
 * `npm run soak [-- MINUTES [SEED]] [SWITCH]`: runs two replicating servers with random faults for a
 * long time (test/support/replica/nemesis.ts). The default is 60 minutes. Needs root. A switch selects
 * another test:
 *
 *   --mirror       an automatic mirror with plain files as its application (test/support/lab/pair-nemesis.ts)
 *   --postgresql   the same with PostgreSQL
 *   --bucket       like --mirror, with MinIO as the arbiter
 *   --half-away    like --mirror, with the arbiter away for half of the time
 *   --durability   generated programs, whose confirmed changes must be on both servers (test/support/durability)
 *   --volume       the same on a volume
 *   --calm         loads that must not cause a takeover (test/long/lab/pair-calm.test.ts), each for that
 *                  long
 *   --path         faults between clients and services, which the verdict must show (test/support/lab/path)
 *   --steady       a healthy cluster under load, which must stay protected (test/long/lab/path-steady.test.ts)
 *
 * By default, the seed is taken from the clock, and it is printed. With the same seed, the test makes
 * the same random choices again. `npm test` always uses the same one (test/support/random.ts).
 */
import { build } from './lib/build.mjs';
import { inForeground, runMain, StepError } from './lib/step.mjs';

const replica = 'dist/test/long/replica/nemesis.test.js';
const mirror = 'dist/test/long/lab/pair-nemesis.test.js';
const switches = {
  '--mirror': { file: mirror, workload: 'files' },
  '--postgresql': { file: mirror, workload: 'postgresql' },
  '--bucket': { file: mirror, workload: 'bucket' },
  '--half-away': { file: mirror, workload: 'half-away' },
  '--durability': { file: 'dist/test/long/replica/durability.test.js' },
  '--volume': { file: 'dist/test/long/replica/volume-generated.test.js' },
  '--calm': { file: 'dist/test/long/lab/pair-calm.test.js' },
  '--path': { file: 'dist/test/long/lab/path-nemesis.test.js' },
  '--steady': { file: 'dist/test/long/lab/path-steady.test.js' },
};

await runMain(async () => {
  const words = process.argv.slice(2);
  const [minutes = '60', seed = String(Date.now() % 1_000_000_000)] = words.filter(
    (word) => !word.startsWith('--'),
  );
  const [chosen, ...more] = words.filter((word) => word.startsWith('--'));
  const { file, workload } = switches[chosen] ?? { file: chosen === undefined ? replica : null };
  if (!(Number(minutes) > 0) || file === null || more.length > 0) {
    throw new StepError(`npm run soak [-- MINUTES [SEED]] [${Object.keys(switches).join('|')}]`);
  }
  if (process.getuid?.() !== 0) throw new StepError('mounting needs root');
  await build(['build', 'lab', 'test']);
  const env = {
    ...process.env,
    HOLDFAST_SOAK_MINUTES: minutes,
    HOLDFAST_SEED: seed,
    ...(workload === undefined ? {} : { HOLDFAST_WORKLOAD: workload }),
  };
  return inForeground(process.execPath, ['--enable-source-maps', '--test', file], env);
});
