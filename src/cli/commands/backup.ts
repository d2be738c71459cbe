/** backup: the commands that save a mirror's data, and get it back. */
import type { Command } from 'commander';
import type { Run } from '../run.ts';
import { backupExecCommand } from './backup-exec.ts';
import { backupJobCommands } from './backup-job.ts';
import { backupRecoverCommands } from './backup-recover.ts';
import { restoreCommand } from './backup-restore.ts';

export function backupCommands(program: Command, run: Run): void {
  const backup = program.command('backup').description("back up a mirror's data, and get it back");
  backupJobCommands(backup, run);
  backupRecoverCommands(backup, run);
  restoreCommand(backup, run);
  backupExecCommand(backup, run);
}
