/** The manual pages and the completion, as a package installs them. */
import { version } from '../../system/version.ts';
import { processIo } from '../io.ts';
import { buildProgram } from '../program.ts';
import { commandPages } from './command-pages.ts';
import { completionScript } from './completion.ts';
import { filePages } from './file-pages.ts';

/**
 * Returns the files by their paths. They depend on nothing but the source and `epochSeconds`, the
 * date of the pages; with null, they have none.
 */
export async function manualFiles(epochSeconds: number | null): Promise<Map<string, string>> {
  const date =
    epochSeconds === null ? '' : new Date(epochSeconds * 1000).toISOString().slice(0, 10);
  const edition = { version, date };
  const program = await buildProgram({ io: processIo(), exitCode: 0 }, true);
  const below = (folder: string, pages: Map<string, string>) =>
    [...pages].map(([name, text]) => [`${folder}/${name}`, text] as const);
  return new Map([
    ...below('man/man1', commandPages(program, edition)),
    ...below('man/man5', filePages(edition)),
    ['bash-completion/holdfast', completionScript(program)],
  ]);
}
