/** Tests what the commands for backups say about the slips of a newcomer. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { refuseBackupSlips } from '../../../src/cli/backup-slips.ts';
import type { BackupStatus } from '../../../src/contract/backup.ts';
import { latest, troubled, working } from '../../support/backup/sample.ts';
import { cli, FakeNode, moduleStatus, nowMs } from '../../support/cli/fake.ts';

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

/** Returns what `backup restore` says to somebody who answers "yes". */
async function confirmation(backup: BackupStatus): Promise<string> {
  const preview = { node: 'n1', directories: ['/srv/db'], starts: [], followers: [] };
  const answers: Record<string, unknown> = { restore: [], preview, backups: [latest] };
  const node = new FakeNode('n1');
  node.module = async () => moduleStatus({ backup });
  node.ask = async <T>({ path }: { path: string }) => answers[path.replace(/.*\//, '')] as T;
  return (await cli(node, ['backup', 'restore', 'db', '--at', 'latest'], { answer: 'yes' })).err;
}

test('a restore warns of a backup that has failed its rehearsal before it asks', async () => {
  assert.match(await confirmation(troubled), /FAILED its rehearsal[^]*type db:/);
  assert.doesNotMatch(await confirmation(working), /FAILED/);
});

test('whoever answers "yes" learns that the name was asked for', async () => {
  assert.match(await confirmation(working), /not the name of the module/);
});
