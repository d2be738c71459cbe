/** Tests when a track changes its state, with a real command. */
import assert from 'node:assert/strict';
import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { type TrackPorts, Tracks } from '../../../../src/agent/float/tracks.ts';
import type { ModuleConfig } from '../../../../src/config/model.ts';
import { temporaryPaths } from '../../../support/module/helpers.ts';

/** Returns the first changes, each with the number of its run, which the command finds in `$run`. */
function changesOf(
  t: TestContext,
  command: string,
  count: number,
  resumes: boolean,
  timeoutMs = 60_000,
) {
  const paths = temporaryPaths(t);
  mkdirSync(paths.run, { recursive: true });
  const runs = join(paths.run, 'runs');
  const target = `echo >>${runs}; run=$(wc -l <${runs}); ${command}`;
  const pace = { intervalMs: 1, timeoutMs, rise: 2, fall: 3 };
  const float = { tracks: [{ name: 't', kind: 'exec', target, user: null, weight: 0, ...pace }] };
  const config = { name: 'vip', float } as unknown as ModuleConfig;
  const ports = { paths, node: 'a', alert() {}, record() {} } as unknown as TrackPorts;
  const alive = setTimeout(() => undefined, 60_000);
  const changes: string[] = [];
  return new Promise<string>((resolve) => {
    const tracks = new Tracks(config, ports, () => {
      const run = statSync(runs, { throwIfNoEntry: false })?.size;
      if (changes.push(`${tracks.status()[0]?.state} ${run}`) < count) return;
      tracks.abandon();
      clearTimeout(alive);
      resolve(changes.join());
    });
    tracks.start(resumes);
  });
}

test('the first result decides, and later ones count up to rise or fall', async (t) => {
  const command = 'case $run in 2 | 4 | 5 | 8) ;; *) exit 1 ;; esac';
  assert.equal(await changesOf(t, command, 3, false), 'down 1,up 5,down 11');
});

test('under a new agent, a single failure moves nothing', async (t) => {
  assert.equal(await changesOf(t, 'false', 1, true), 'down 3');
});

test('a command that hangs fails', async (t) => {
  assert.match(await changesOf(t, 'sleep 600', 1, true, 1), /^down/);
});
