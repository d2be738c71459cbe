/** Runs the Makefile that node-gyp has written, and reports how far it is. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import { root, say, StepError } from './step.mjs';

/** Make prints this when it begins to compile a file. */
const compiles = /\b(?:CXX|CC)\(target\) /g;
/** The processor time for an average file, on a fast machine and on a slow one. */
const secondsPerFile = [0.5, 1.5];
const reportEveryMs = 10_000;

const rounded = (seconds) => Math.max(10, 10 * Math.round(seconds / 10));

/** `args` are those of `env`. What make prints is shown only if it fails, and then a StepError is thrown. */
export async function makeWithProgress(what, args) {
  const options = { cwd: root, encoding: 'utf8', maxBuffer: 64 << 20 };
  const plan = spawnSync('env', [...args, '--dry-run'], options).stdout ?? '';
  const total = plan.match(compiles)?.length ?? 0;
  const [fast, slow] = secondsPerFile.map((each) => (each * total) / availableParallelism());
  if (fast > 10) say(`${what}: ${total} files, which take ${rounded(fast)} to ${rounded(slow)} s`);

  const started = Date.now();
  const elapsed = () => (Date.now() - started) / 1000;
  const child = spawn('env', args, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] });
  let begun = 0;
  let output = '';
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on('line', (line) => {
      if (line.match(compiles) === null) output += `${line}\n`;
      else begun += 1;
    });
  }
  const timer = setInterval(() => {
    // The pace of the first few files says little.
    const left = rounded((elapsed() / begun) * (total - begun));
    say(`${what}: file ${begun} of ${total}${begun > total / 5 ? `, about ${left} s left` : ''}`);
  }, reportEveryMs);
  const [code, signal] = await once(child, 'close').finally(() => clearInterval(timer));
  if (code !== 0) {
    process.stderr.write(output);
    throw new StepError(`${what} failed (${signal ?? `exit code ${code}`})`);
  }
  say(`${what}: done in ${elapsed().toFixed(1)} s`);
}
