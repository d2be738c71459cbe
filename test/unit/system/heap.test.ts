/** Tests that the agent releases memory that it does not use. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

/**
 * Creates objects that live for a while, and prints the size of V8's space for new objects in MiB.
 */
const program = `
  import { getHeapSpaceStatistics } from 'node:v8';
  const living = Array.from({ length: 50_000 });
  for (let i = 0; i < 5_000_000; i++) living[i % living.length] = { i };
  const space = getHeapSpaceStatistics().find((each) => each.space_name === 'new_space');
  console.log(space.space_size / 2 ** 20);
`;

function newSpaceMib(before: string): number {
  const args = ['--input-type=module', '--eval', before + program];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  assert.notEqual(stdout, '', stderr);
  return Number(stdout);
}

test('the space for new objects does not grow', () => {
  const heap = new URL('../../../src/system/heap.js', import.meta.url).href;
  assert.ok(newSpaceMib('') >= 16);
  // A Node.js without a startup snapshot has reached 4 MiB before the program begins.
  assert.ok(newSpaceMib(`import ${JSON.stringify(heap)};`) <= 4);
});
