/** Tests what the commands for backups say about the slips of a newcomer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refuseBackupSlips } from '../../../src/cli/backup-slips.ts';
import { cli, FakeNode, nowMs } from '../../support/cli/fake.ts';

async function refusal(line: string): Promise<string> {
  const node = new FakeNode('n1');
  const { code, err } = await cli(node, line.split(' '));
  assert.deepEqual([code, node.asked], [64, []], line);
  return err;
}

test('a time without its quotes chooses no backup', async () => {
  for (const time of ['2020-03-04 14:02:11 UTC+01:00', '2 hours ago', '2:02 pm']) {
    for (const form of ['start db @ -- psql', 'extract db @ a --into b', 'restore @ db']) {
      const said = await refusal(`backup ${form.replace('@', `--at ${time}`)}`);
      assert.ok(said.includes(`--at "${time}"`), said);
    }
  }
});

test('paths and commands may follow a time', () => {
  for (const line of [
    'extract db --at yesterday reports /srv/a --into b',
    'extract db --at=14:02 monday --into b',
    'start db --at 14:02 -- monday',
    'exec db -- tool --at 2h ago',
  ])
    assert.doesNotThrow(() => refuseBackupSlips(['backup', ...line.split(' ')], nowMs), line);
});

test('whoever wants to restore is not sent to restart', async () => {
  const said = await refusal('restore db');
  assert.match(said, /holdfast backup restore/);
  assert.doesNotMatch(said, /restart/);
});

test('a wrong command line is answered with a right one', async () => {
  assert.match(await refusal('backup start db mariadb -e x'), /example: .* -- /);
  assert.match(await refusal('backup exec db tar -cz /srv'), /example: .* -- tar/);
  assert.match(await refusal('backup set db /b --keep 2d daily=7'), /example: .*--keep "/);
  assert.match(await refusal('backup restore db 4f1c09ab'), /example: .*--at/);
});
