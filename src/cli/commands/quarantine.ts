/** quarantine list, restore and purge. They run as root on the server that has the quarantine. */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { bytesText } from '../../config/values.ts';
import type { ModuleStatus } from '../../contract/agent.ts';
import {
  listQuarantine,
  purgeQuarantine,
  quarantineFolder,
  type QuarantineFolder,
  type RealDirectory,
  restoreQuarantine,
} from '../../agent/mirror/quarantine/quarantine.ts';
import { checkPlace, quarantineDirectories } from '../../agent/mirror/quarantine/location.ts';
import { plural, table, timestamp } from '../format.ts';
import { act, chosenModule, type CommonOptions, printJson, type Run, withJson } from '../run.ts';

interface RestoreOptions extends CommonOptions {
  readonly to?: string;
}

function withMirror(command: Command): Command {
  return withJson(command).option(
    '-m, --module <module>',
    'the mirror; optional if the server has only one module',
  );
}

/** Adds `quarantine`. */
export function quarantineCommands(program: Command, run: Run): void {
  const quarantine = program
    .command('quarantine')
    .description('manage the files that a resynchronisation removed from this server');
  const list = withMirror(
    quarantine
      .command('list')
      .description('list the quarantine folders, or the files in one')
      .argument('[folder]', 'YYYYMMDD-HHMMSS-epochN'),
  );
  act(run, list, async (options: CommonOptions, folder) => {
    const { name, directories } = await here(run, options, 'quarantine list');
    const found =
      folder === undefined
        ? await listQuarantine(directories)
        : await quarantineFolder(name, directories, folder);
    if (options.json === true) {
      printJson(
        run.io,
        found.map(({ folder: of, directory, files }) => ({ folder: of, directory, files })),
      );
    } else run.io.out(folder === undefined ? foldersText(found) : filesText(found));
  });
  const restore = withMirror(
    quarantine
      .command('restore')
      .description('copy files back to where they were, through the mount of the primary')
      .argument('<folder>', 'YYYYMMDD-HHMMSS-epochN')
      .argument('[paths...]', 'files or directories in it (default: all)'),
  ).option('--to <directory>', 'copy them to this directory instead; possible on any server');
  act(run, restore, async (options: RestoreOptions) => {
    const [folder, paths] = restore.processedArgs as [string, string[]];
    const { name, status, directories } = await here(run, options, 'quarantine restore');
    const to = options.to === undefined ? null : resolve(options.to);
    checkPlace(status, to);
    const done = await restoreQuarantine(directories, { module: name, folder, paths, to });
    if (options.json === true) printJson(run.io, done);
    else run.io.out(done.map((path) => `${path}\n`).join(''));
  });
  const purge = withMirror(
    quarantine
      .command('purge')
      .description('permanently remove a quarantine folder and everything in it')
      .argument('<folder>', 'YYYYMMDD-HHMMSS-epochN'),
  );
  act(run, purge, async (options: CommonOptions, folder = '') => {
    const { name, directories } = await here(run, options, 'quarantine purge');
    const count = await purgeQuarantine(name, directories, folder);
    if (options.json === true) printJson(run.io, { folder, files: count });
    else run.io.out(`${folder}: ${plural(count, 'file')} removed\n`);
  });
}

/** Returns the chosen mirror of this server and the real paths of its directories. */
async function here(
  run: Run,
  options: CommonOptions,
  command: string,
): Promise<{
  readonly name: string;
  readonly status: ModuleStatus;
  readonly directories: readonly RealDirectory[];
}> {
  const client = run.io.connect();
  const name = await chosenModule(client, command, options.module);
  const status = await client.module(name);
  const directories = await quarantineDirectories(run.io.paths, status, command);
  return { name, status, directories };
}

function foldersText(folders: readonly QuarantineFolder[]): string {
  if (folders.length === 0) return 'the quarantine is empty\n';
  const rows = folders.map(({ folder, directory, files }) => {
    const stored = files.filter((file) => file.stored !== null);
    const bytes = stored.reduce((sum, { size }) => sum + size, 0);
    const over = files.length - stored.length;
    return [folder, directory, String(stored.length), bytesText(bytes), String(over)];
  });
  return table(['FOLDER', 'DIRECTORY', 'FILES', 'SIZE', 'OVERWRITTEN'], rows, false);
}

function filesText(folders: readonly QuarantineFolder[]): string {
  const rows = folders.flatMap(({ directory, files }) =>
    files.map((file) => [
      file.reason,
      file.type,
      bytesText(file.size),
      timestamp(Number(file.mtime) * 1000),
      `${directory}/${file.path}`,
    ]),
  );
  return table(['REASON', 'TYPE', 'SIZE', 'CHANGED', 'PATH'], rows, false);
}
