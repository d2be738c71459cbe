/** Tests that a sync covers what any thread had written before it. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, type Side, until } from '../../support/replica/pair.ts';

const program = join(packageRoot, 'test/fixtures/replica/shared-writers.mjs');

function assertCovered(side: Side, log: string): void {
  const file = readFileSync(join(side.seen, 'shared'));
  for (const line of readFileSync(log, 'utf8').trim().split('\n')) {
    for (const [thread, covered] of line.split(' ').map(Number).entries()) {
      const stored = file.readUInt32LE(4096 * thread);
      assert.ok(stored >= covered, `${side.name} has ${stored} of ${covered} for thread ${thread}`);
    }
  }
}

test('a power cut of both servers loses nothing that the writers of one file have synced', {
  skip: cannotRun,
  timeout: 120_000,
}, async () => {
  const ground = await Ground.make();
  const duo = await Duo.start(ground, { disksMib: [64, 64] });
  const { prim, second } = duo;
  const log = join(duo.pair.folder, 'covered');
  const writers = spawn(process.execPath, [program, join(prim.seen, 'shared'), 'Infinity'], {
    stdio: ['ignore', openSync(log, 'a'), 'ignore'],
  });
  const ended = once(writers, 'exit');
  try {
    await until('many syncs', async () => (await duo.figure(prim, 'syncs')) >= 200, 90_000);
    assert.equal(await duo.figure(prim, 'shared_syncs'), 0);
    await second.pause();
    await duo.disk(second).pull();
    await duo.crash(prim, 'pull');
    await ended;
    assertCovered(prim, log);

    await duo.crash(second, 'pull');
    await duo.secondReturns();
    await duo.takeOver();
    assertCovered(second, log);
  } finally {
    writers.kill('SIGKILL');
    await duo.end();
    await ground.end();
  }
});
