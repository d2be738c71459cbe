/** What a guest has in its mirror besides its disks: its definition, and its memory during a move. */
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { ifMissing, replaceFile, syncDirectory } from '../system/durable.ts';

const Details = z.object({
  /** The guest as it ran last. */
  running: z.string(),
  /** The processor that its saved memory needs, as an element `<cpu>`. Empty if any will do. */
  cpu: z.string(),
  /** Parents come before their children. */
  snapshots: z.array(z.object({ xml: z.string(), isCurrent: z.boolean() })),
  /** Whether libvirt started the guest at boot before it was protected. */
  autostart: z.boolean(),
});
export type Details = z.infer<typeof Details>;

/** Any write changes the time of a file, which is replicated to the nanosecond. */
async function stampOf(files: readonly string[]): Promise<string> {
  const lines = files.map(async (path) => {
    const { size, mtimeNs } = await stat(path, { bigint: true });
    return `${size} ${mtimeNs} ${path}\n`;
  });
  return (await Promise.all(lines)).join('');
}

export class GuestStore {
  readonly #folder: string;
  readonly definitionFile: string;
  readonly memoryFile: string;
  /** The name of the memory once it has been claimed. */
  readonly claimedFile: string;
  /** The saved memory counts only while this file exists, and the disks are as it describes them. */
  readonly #sealFile: string;
  readonly #detailsFile: string;

  constructor(guestFolder: string) {
    this.#folder = join(guestFolder, '.libvirt');
    this.definitionFile = join(this.#folder, 'definition.xml');
    this.memoryFile = join(this.#folder, 'memory');
    this.claimedFile = join(this.#folder, 'memory.claimed');
    this.#sealFile = join(this.#folder, 'memory.seal');
    this.#detailsFile = join(this.#folder, 'details.json');
  }

  get hasDefinition(): boolean {
    return existsSync(this.definitionFile);
  }

  /** Only root can read it, because the memory and the definition contain secrets. */
  async create(): Promise<void> {
    await this.remove();
    await mkdir(this.#folder, { mode: 0o700 });
    await syncDirectory(join(this.#folder, '..'));
  }

  remove(): Promise<void> {
    return rm(this.#folder, { recursive: true, force: true });
  }

  definition(): Promise<string> {
    return readFile(this.definitionFile, 'utf8');
  }

  async details(): Promise<Details> {
    return Details.parse(JSON.parse(await readFile(this.#detailsFile, 'utf8')));
  }

  keepDefinition(xml: string): Promise<void> {
    return this.#keep(this.definitionFile, xml);
  }

  keepDetails(details: Details): Promise<void> {
    return this.#keep(this.#detailsFile, JSON.stringify(details));
  }

  async #keep(file: string, text: string): Promise<void> {
    if (text !== (await ifMissing(readFile(file, 'utf8'), '')))
      await replaceFile(file, text, 0o600);
  }

  /** Declares that the saved memory is complete, and belongs to these disks as they are now. */
  async sealMemory(disks: readonly string[]): Promise<void> {
    const memory = await open(this.memoryFile);
    try {
      await memory.sync();
    } finally {
      await memory.close();
    }
    await replaceFile(this.#sealFile, await stampOf(disks), 0o600);
  }

  /** Returns whether there is a complete memory whose disks have not changed. */
  async hasUsableMemory(): Promise<boolean> {
    const seal = await ifMissing<string | null>(readFile(this.#sealFile, 'utf8'), null);
    if (seal === null) return false;
    const disks = Array.from(seal.matchAll(/^\d+ \d+ (.*)$/gm), ([, path = '']) => path);
    return seal === (await stampOf(disks).catch(() => null));
  }

  /**
   * Returns whether the saved memory may be restored. It says so only once, even if this server
   * fails in the next moment, because a guest that has run on is ahead of that memory.
   */
  async claimMemory(): Promise<'none' | 'outdated' | 'usable'> {
    if (!existsSync(this.#sealFile)) return 'none';
    const isUsable = await this.hasUsableMemory();
    await rm(this.#sealFile);
    await ifMissing(rename(this.memoryFile, this.claimedFile), undefined);
    await syncDirectory(this.#folder);
    return isUsable ? 'usable' : 'outdated';
  }

  async dropMemory(): Promise<void> {
    for (const file of [this.#sealFile, this.memoryFile, this.claimedFile])
      await rm(file, { force: true });
  }
}
