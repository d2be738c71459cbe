/** Provides what the tests of the write interceptor share. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ReplicaPair } from '../../../src/lab/replica.ts';
import { packageRoot } from '../../../src/system/version.ts';

/** Returns the path of the test programs for the write interceptor. */
export function replicaTool(): string {
  return join(packageRoot, 'build/Release/replica_tool');
}

/** Checks that both servers have the same files. */
export async function assertEqualTrees(pair: ReplicaPair): Promise<void> {
  await pair.settled();
  const { prim, second, dir } = pair;
  await assertSame(prim.host.path(dir), second.host.path(dir));
}

/**
 * Checks that two trees have the same contents, names, links and attributes. The paths are those
 * that this process sees.
 */
export async function assertSame(first: string, second: string): Promise<void> {
  await promisify(execFile)(replicaTool(), ['compare', first, second]).catch((error: unknown) => {
    const { stdout, stderr } = error as { stdout?: string; stderr?: string };
    assert.fail(`the trees differ:\n${stdout ?? ''}${stderr ?? String(error)}`);
  });
}
