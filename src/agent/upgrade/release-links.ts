/** Which agent comes after this one, and which release has worked. packaging/libexec/activate describes the links. */
import { readFileSync, realpathSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { packageBase, packageRoot } from '../../system/version.ts';

/** The agent that holdfastd starts next. */
export interface NextAgent {
  readonly command: readonly string[];
  /** Its version; in a package, the id of its release, which begins with the version. */
  readonly name: string;
  /** True if it is known to be the same as this one. From source, that is never known. */
  readonly isSame: boolean;
}

export function nextAgent(): NextAgent {
  if (packageBase === null) {
    const command = [process.execPath, process.argv[1] ?? ''];
    return { command, name: versionIn(packageRoot), isSame: false };
  }
  const root = realpathSync(join(packageBase, 'current'));
  const command = [join(root, 'bin/node'), join(root, 'dist/programs/agent.js')];
  return { command, name: basename(root), isSame: root === packageRoot };
}

function versionIn(root: string): string {
  const text = readFileSync(join(root, 'package.json'), 'utf8');
  return (JSON.parse(text) as { version: string }).version;
}

/** Records that the release of this agent works, so that the next update can return to it. */
export function markWorked(): void {
  if (packageBase === null) return;
  const fresh = join(packageBase, '.worked.new');
  try {
    rmSync(fresh, { force: true });
    symlinkSync(join('releases', basename(packageRoot)), fresh);
    renameSync(fresh, join(packageBase, 'worked'));
  } catch {
    // On a full or read-only disk, the link keeps naming a release that worked earlier.
  }
}
