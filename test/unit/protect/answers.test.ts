/** Tests that `protect` does not take a failed command for an empty answer. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { linesOf, scan } from '../../../src/protect/commands.ts';
import { contentsOf } from '../../../src/protect/contents.ts';
import { doubts, placeObstacles } from '../../../src/protect/obstacles.ts';
import { temporaryPaths } from '../../support/module/helpers.ts';

const noAnswer = { code: 'HF-AGENT-110' };

test('a failed command is refused, but an unknown account is an answer', async () => {
  await assert.rejects(linesOf('sh', '-c', 'echo half; kill $$'), noAnswer);
  await assert.rejects(linesOf('no-such-program'), noAnswer);
  await assert.rejects(linesOf('getent', 'no-such-database'), noAnswer);
  assert.equal((await linesOf('getent', 'passwd', 'root', 'no-such-user')).length, 1);
});

test('a scan tolerates files that vanish, but no other fault', async (t) => {
  const { run } = temporaryPaths(t);
  mkdirSync(run, { recursive: true });
  writeFileSync(join(run, 'file'), randomBytes(100_000), { flush: true });
  assert.ok((await scan('du', ['-s', run, join(run, 'gone')])).isWhole);
  await assert.rejects(scan('du', ['-s', run, join(run, 'file/below')]), noAnswer);
  await assert.rejects(scan('true', []), noAnswer);
  await assert.rejects(contentsOf(join(run, 'gone')), noAnswer);
  const { bytes, isMeasured, users } = await contentsOf(run);
  assert.ok(isMeasured && bytes >= 100_000);
  assert.deepEqual(users, [userInfo().username]);
});

test('a directory that is not measured in time does not count as empty', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const measuring = contentsOf('/usr', 1);
  t.mock.timers.tick(1);
  const contents = await measuring;
  assert.deepEqual([contents.isMeasured, contents.isSearched], [false, false]);
  assert.ok(contents.users.length > 0);
  const server = (freeBytes: number) => ({
    node: 'b',
    contents: [contents],
    places: [{ real: '/usr', bytes: contents.bytes, freeBytes, folders: [] }],
  });
  const app = { directories: [{ path: '/usr', given: '/usr', source: '--dir' }] };
  const refusals = (freeBytes: number) =>
    placeObstacles(app, server(0), server(freeBytes)).map(({ code }) => code);
  assert.deepEqual(refusals(1000), ['HF-PROTECT-019']);
  assert.deepEqual(refusals(contents.bytes), []);
  assert.match(doubts(server(0), server(0)).join(), /at most.*owner/);
});
