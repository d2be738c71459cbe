/** What a deployment must undo. It is on the disk before each change, and until the commit. */
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, stat, utimes } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { checkModuleName, isModuleName } from '../../module/name.ts';
import { ifMissing, replaceFile, syncDirectory } from '../../system/durable.ts';
import type { Paths } from '../../system/paths.ts';
import { DurableFile, type StoreKind } from '../../system/store.ts';
import { type Change, digestOf } from './undo.ts';

const Entries = z.array(
  z.object({
    node: z.string(),
    /** The digest of the former archive, which is a file of its own because it may be large. */
    former: z.string().nullable(),
    configs: z.array(z.string()).readonly(),
    remove: z.boolean(),
    stop: z.boolean(),
    start: z.boolean(),
    isWatch: z.boolean(),
  }),
);

const logKind: StoreKind<z.infer<typeof Entries>> = {
  kind: 'deployment',
  version: 1,
  parse: (content) => Entries.parse(content),
};

const homeOf = (paths: Paths): string => join(paths.state, 'deployments');

export class UndoLog {
  readonly #paths: Paths;
  readonly #folder: string;
  readonly #file: string;

  constructor(paths: Paths, module: string) {
    checkModuleName(module);
    this.#paths = paths;
    this.#folder = join(homeOf(paths), module);
    this.#file = join(this.#folder, 'undo.json');
  }

  /** Returns the modules that have a log. */
  static async modules(paths: Paths): Promise<readonly string[]> {
    return (await ifMissing(readdir(homeOf(paths)), [])).filter(isModuleName);
  }

  async read(): Promise<Change[]> {
    const entries = (await DurableFile.inspect(this.#file, logKind)) ?? [];
    return Promise.all(
      entries.map(async ({ former, ...rest }) => ({
        ...rest,
        former: former === null ? null : await readFile(this.#archive(former)),
      })),
    );
  }

  /** Without changes, the log is removed. */
  async write(changes: readonly Change[]): Promise<void> {
    if (changes.length === 0) return this.#remove();
    if ((await mkdir(this.#folder, { recursive: true, mode: 0o700 })) !== undefined)
      await Promise.all([this.#paths.state, homeOf(this.#paths)].map(syncDirectory));
    const entries = [];
    for (const { former, ...rest } of changes)
      entries.push({ ...rest, former: former && (await this.#keep(former)) });
    const outcome = await (await DurableFile.open(this.#file, logKind)).file.write(entries);
    if (!outcome.ok) throw outcome.error;
  }

  /** Notes that an agent is looking after the log, and returns for how long none has done so. */
  async attend(): Promise<number> {
    const now = new Date();
    const { mtimeMs } = await stat(this.#folder);
    await utimes(this.#folder, now, now);
    return now.getTime() - mtimeMs;
  }

  async #keep(archive: Uint8Array): Promise<string> {
    const digest = digestOf(archive);
    const path = this.#archive(digest);
    if (!existsSync(path)) await replaceFile(path, archive, 0o600);
    return digest;
  }

  async #remove(): Promise<void> {
    if (!existsSync(this.#folder)) return;
    await rm(this.#file, { force: true });
    await syncDirectory(this.#folder);
    await rm(this.#folder, { recursive: true });
  }

  #archive(digest: string): string {
    return join(this.#folder, `${digest}.safe`);
  }
}
