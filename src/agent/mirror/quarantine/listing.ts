/**
 * Reads the quarantine of a mirror for the agent, in a process of its own (system/subprocess.ts): its lists can contain millions of
 * files, and its disk may not respond.
 */
import type { Paths } from '../../../system/paths.ts';
import type { ModuleStatus } from '../../../contract/agent.ts';
import {
  listQuarantine,
  type QuarantinedFile,
  type QuarantineFolder,
  restoreQuarantine,
} from './quarantine.ts';
import { quarantineDirectories } from './location.ts';

/** Files that a resynchronisation removed from this server, or changed. */
export interface QuarantineView {
  /** YYYYMMDD-HHMMSS-epochN */
  readonly folder: string;
  /** The replicated directory that the folder belongs to. */
  readonly directory: string;
  /** How many files can be restored, and their size. */
  readonly stored: number;
  readonly bytes: number;
  /** How many files were changed in place without a copy, so that they cannot be restored. */
  readonly overwritten: number;
  /** Only if the request named this folder: its files, at most the first 1000. */
  readonly files?: readonly QuarantinedFile[];
}

const filesMax = 1000;

interface Place {
  readonly paths: Paths;
  readonly status: ModuleStatus;
}

/** `folder` is the one whose files are wanted, or null. Rejects with HF-MIRROR-004 or -025. */
export async function viewQuarantine({
  paths,
  status,
  folder,
}: Place & { readonly folder: string | null }): Promise<readonly QuarantineView[]> {
  const places = await quarantineDirectories(paths, status, 'quarantine list');
  return (await listQuarantine(places)).map((found) => viewOf(found, folder));
}

function viewOf(found: QuarantineFolder, named: string | null): QuarantineView {
  const stored = found.files.filter((file) => file.stored !== null);
  return {
    folder: found.folder,
    directory: found.directory,
    stored: stored.length,
    bytes: stored.reduce((sum, { size }) => sum + size, 0),
    overwritten: found.files.length - stored.length,
    ...(found.folder === named ? { files: found.files.slice(0, filesMax) } : {}),
  };
}

/**
 * Copies files back to where they were. `files` are names from the list; none means all. Rejects with HF-MIRROR-004,
 * -021, -022, -024 or -025.
 */
export async function restoreFiles({
  paths,
  status,
  folder,
  files,
}: Place & { readonly folder: string; readonly files: readonly string[] }): Promise<
  readonly string[]
> {
  const places = await quarantineDirectories(paths, status, 'quarantine restore');
  return restoreQuarantine(places, { module: status.name, folder, paths: files, to: null });
}
