/**
 * Tests a script whose sync waits for the other server: it cannot be killed, but must not block
 * anything.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { startTicks } from '../../../src/module/process.ts';
import { leftRunning, runScript } from '../../../src/module/scripts.ts';
import { handMade, scriptRun, temporaryPaths } from '../../support/module/helpers.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

// Hooks run in the order of their registration, and the engines must end before their folder does.
let ground: Ground | undefined;
after(() => ground?.end());

test('a script that syncs while the other server stands still', {
  skip: cannotRun,
  timeout: 60_000,
}, async (t) => {
  ground = await Ground.make();
  const duo = await Duo.start(ground);
  t.after(() => duo.end());
  const paths = temporaryPaths(t);
  const file = `${duo.prim.dir}/file`;
  const body = `echo a >${file}; exec sync ${file}`;
  handMade(paths, 'web', {
    start_both: `exec ${duo.prim.space.enter.join(' ')} sh -c '${body}'`,
  });
  await duo.second.pause();
  const run = runScript(scriptRun(paths, { timeoutMs: 500, graceMs: 100 }));
  let pid = 0;
  await until('the script to run', async () => {
    pid = leftRunning(paths, 'web')?.pid ?? 0;
    return pid !== 0;
  });
  const { timedOut } = await run;
  assert.ok(timedOut);
  assert.match(readFileSync(`/proc/${pid}/stat`, 'utf8'), /^\d+ \(sync\) [DS] /);
  duo.second.goOn();
  await until('it to end', async () => startTicks(pid) === null);
});
