/** Tests the demo of a process that may not build a lab. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';

const node = (...args: readonly string[]) =>
  spawnSync(process.execPath, args, {
    cwd: packageRoot,
    encoding: 'utf8',
    env: { PATH: '', HOLDFAST_MISSING_PRIVILEGES: 'namespaces,FUSE' },
  });

test('without privileges, the demo says what is missing and plays a labelled simulation', () => {
  const { status, stdout, stderr } = node('dist/src/demo/main.js');
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /^The real demo needs namespaces and FUSE,/);
  for (const line of stdout.split('\n').slice(3)) assert.match(line, /^$|^\[simulation\] /);
  assert.match(stdout, /power of s3 pulled +clients: s1 50\.0 %, s2 50\.0 %/);
  assert.match(stdout, /swap back to s1 +s1 PRIM, s2 SECOND/);
});

test('the simulated demo fails with planted bugs', () => {
  const script = `
    import { farmRules } from './dist/src/core/farm/rules.js';
    import { without } from './dist/src/core/mirror/machine.js';
    import { showSimulation } from './dist/src/demo/simulated.js';
    console.log(showSimulation({ ...farmRules, isQuiet: () => false }, without('ackNeedsPeer')));`;
  const { stdout } = node('--input-type=module', '-e', script);
  assert.match(stdout, /FAIL reset of a live connection.*FAIL lost.*\nfalse\n$/s);
});
