/** Lets a real holdfastd replace a small agent with that of another release. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { builtFile } from '../../../src/native/load.ts';
import { execute } from '../../../src/system/spawn.ts';

const beatModule = new URL('../../../src/native/beat.js', import.meta.url).href;

/** Returns an agent that computes for some seconds before it is ready, and then does this. */
const agent = (seconds: number, then: string): string => `
  import { renameSync, symlinkSync } from 'node:fs';
  import { openBeat } from '${beatModule}';
  if (process.env.HOLDFAST_GAVE_WAY) process.kill(process.ppid, 'SIGKILL');
  const usedUs = ({ user, system } = process.cpuUsage()) => user + system;
  while (usedUs() < ${seconds} * 1e6);
  openBeat().ready();
  setTimeout(() => { ${then} }, 1000);`;

test('on a slow machine, the first replacement gets more than the shortest time', async (t) => {
  const base = mkdtempSync(join(tmpdir(), 'trial-'));
  t.after(() => rmSync(base, { recursive: true, force: true }));
  const update = "renameSync('current', 'former'); symlinkSync('new', 'current');";
  const releases = {
    old: agent(3, `${update} process.exit(75);`),
    new: agent(5, "console.log('the new agent runs'); process.exit(64);"),
  };
  for (const [name, program] of Object.entries(releases)) {
    mkdirSync(join(base, name));
    writeFileSync(join(base, name, 'release'), name);
    writeFileSync(join(base, name, 'agent.mjs'), program);
    symlinkSync(process.execPath, join(base, name, 'node'));
  }
  symlinkSync('old', join(base, 'current'));
  const words = ['--', join(base, 'current/node'), join(base, 'current/agent.mjs')];
  const { stdout, stderr } = await execute(builtFile('holdfastd'), words, { cwd: base });
  assert.equal(stdout, 'the new agent runs\n', stderr);
});
