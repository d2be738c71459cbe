/** Tests the reader of users and groups. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { localAccounts, lookUpAccounts, parseAccounts } from '../../../src/system/accounts.ts';

const names = (accounts: readonly { name: string }[]): string[] => accounts.map(({ name }) => name);

test('users and groups are read without their passwords, and other lines are left out', () => {
  assert.deepEqual(parseAccounts('user', '+::::::\n\nann:secret:1000:50:Ann:/srv/ann:/bin/sh'), [
    { name: 'ann', number: 1000, gid: 50, home: '/srv/ann', shell: '/bin/sh', members: [] },
  ]);
  const groups = parseAccounts('group', 'staff:x:50:ann,bob\nempty:x:51:\n');
  assert.deepEqual(
    groups.map(({ members }) => members),
    [['ann', 'bob'], []],
  );
});

test('local accounts come from their file, and there are none without it', () => {
  for (const kind of ['user', 'group'] as const)
    assert.equal(localAccounts(kind).find(({ name }) => name === 'root')?.number, 0);
  assert.deepEqual(localAccounts('user', '/nonexistent/passwd'), []);
});

test('a lookup returns exactly the accounts that are asked for and exist', async () => {
  assert.deepEqual(names(await lookUpAccounts('user', ['no-such-user', 'root'])), ['root']);
  assert.deepEqual(names(await lookUpAccounts('group', ['0'])), ['root']);
  assert.deepEqual(await lookUpAccounts('user', ['--help']), []);
  assert.deepEqual(await lookUpAccounts('user', []), []);
});

test('a lookup can run behind another command, and a failed or late one is no answer', async () => {
  const behind = (script: string, timeout = 60_000) =>
    lookUpAccounts('user', ['root'], { enter: ['sh', '-c', script, 'sh'], timeout });
  assert.deepEqual(names(await behind('"$@" | sed s/^root/inner/')), ['inner']);
  await assert.rejects(behind('exit 1'), { code: 'HF-AGENT-110' });
  await assert.rejects(behind('exec sleep 60', 1), { isCutShort: true });
});
