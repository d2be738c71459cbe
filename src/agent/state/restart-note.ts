/**
 * What ran on this server when its planned restart began, for the agent that has to start it again. It is kept in
 * /run: after a reboot, the usual rules apply.
 */
import * as z from 'zod';
import { ranSchema } from './former-run.ts';
import { Kept, type Orders } from './runtime.ts';
import { noteFile } from './upgrade-lock.ts';

const noteSchema = z.object({
  /** The holdfastd that is to be replaced. */
  daemon: z.int(),
  /** When the note was written last, in CLOCK_BOOTTIME. */
  atMs: z.number(),
  modules: z.array(ranSchema),
});

export type Note = z.infer<typeof noteSchema>;

export class NoteFile extends Kept<Note> {
  constructor(run: string) {
    super(noteFile(run), noteSchema);
  }
}

/** Returns what operators had ordered for a farm before the restart, so that a drained server gets no client. */
export function ordersBeforeRestart(run: string, module: string): Orders | null {
  return new NoteFile(run).read()?.modules.find(({ name }) => name === module)?.orders ?? null;
}
