/** Tests what `backup restore` tells somebody who returns after the restore has ended. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RestoreStatus } from '../../../src/contract/backup-restore.ts';
import { latest, troubled } from '../../support/backup/sample.ts';
import { cli, FakeNode, nowMs } from '../../support/cli/fake.ts';

async function saidAfter(end: Pick<RestoreStatus, 'phase' | 'saved' | 'error'>): Promise<string> {
  const status = { module: 'db', node: 'n1', backup: latest.id, sinceWallMs: nowMs, ...end };
  const agent = new FakeNode('n1');
  agent.ask = async <T>({ path }: { readonly path: string }) =>
    (path.endsWith('/preview') ? { isServing: true } : [status]) as T;
  const { code, err } = await cli(agent, ['backup', 'restore', 'db', '--yes']);
  assert.equal(code, 1, 'a script that lacks --at must not take the last restore for its own');
  return err;
}

test('it reports a success, and how to undo it', async () => {
  const said = await saidAfter({ phase: 'done', saved: '77d0e215aa', error: null });
  assert.match(said, /4f1c09ab, succeeded on n1.*\n.*restore db --at 77d0e215\n/);
});

test('it reports a failure that has left the former data', async () => {
  const said = await saidAfter({ phase: 'failed', saved: null, error: troubled.failure.error });
  assert.match(said, /4f1c09ab, failed on n1.*is full/);
});
