/** Tests when failed writes raise an alert, and when they make the other server the better one. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { DiskSpace } from '../../../../../src/agent/mirror/engine/disk-space.ts';
import type { EngineStatus } from '../../../../../src/native/engine-status.ts';

const [mib, gib] = [2 ** 20, 2 ** 30];
const full: EngineStatus = {
  ...{ role: 'prim', insync: true, distant: [] },
  ...{ enospcAgoMs: 0, diskSize: 100 * gib, diskFree: 0, peerDiskFree: gib },
};

/** Returns a function that reports a status once a second, and returns the verdict after that. */
function watch(t: TestContext) {
  let nowMs = 0;
  const space = new DiskSpace({ nowMs: () => nowMs, dirs: () => [], changed() {} });
  t.after(() => space.end());
  return (change: Partial<EngineStatus>, seconds = 10): string => {
    for (let second = 0; second < seconds; second += 1, nowMs += 1000) {
      space.look({ ...full, ...change });
    }
    return space.isWorse ? 'move' : space.isFull ? 'alert' : 'fine';
  };
}

test('the alert comes at once, the move a moment later, and both end only with room', (t) => {
  const look = watch(t);
  assert.equal(look({}, 1), 'alert');
  assert.equal(look({}), 'move');
  assert.equal(look({ enospcAgoMs: 60_000, diskFree: 200 * mib, insync: false }), 'move');
  assert.equal(look({ enospcAgoMs: 70_000, diskFree: 300 * mib }), 'fine');
  assert.equal(look({ enospcAgoMs: 80_000 }), 'fine', 'no write has failed since');
});

test('nothing moves unless the secondary is clearly better', (t) => {
  const cases: Record<string, Partial<EngineStatus>> = {
    'equally full': { peerDiskFree: 0 },
    'almost equally full': { diskFree: 100 * mib, peerDiskFree: 200 * mib },
    'it has yet to write what has filled this disk': { backlogBytes: 900 * mib },
    'not in sync': { insync: false },
    'a quota, or one huge file': { diskFree: 10 * gib, peerDiskFree: 50 * gib },
  };
  for (const [name, change] of Object.entries(cases)) assert.equal(watch(t)(change), 'alert', name);
  const late = watch(t);
  assert.equal(late({}, 2), 'alert', 'its report may be outdated');
  assert.equal(late({ peerDiskFree: 0 }), 'alert');
});
