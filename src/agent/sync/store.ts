/**
 * What a server stores for `sync` about one module: its baseline, the staged change, and in `kept`
 * those that it has made. A change there whose new contents still exist is not complete.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { makePrivateFolder, syncFolder, writeDurable } from '../../system/durable.ts';
import { orNull, textOf } from '../inspection/places.ts';
import {
  applyCandidate,
  type Candidate,
  checkCandidate,
  contentsIn,
  listIn,
  readCandidate,
  replacedIn,
  revertCandidate,
} from './candidate.ts';
import { Baseline } from './compare.ts';
import { withFile } from './entry.ts';
import { change } from './programs.ts';
import { hasSystemd } from './units.ts';

/** Generators make units from other files too, as from the clusters in /etc/postgresql. */
export async function reloadUnits(): Promise<void> {
  if (hasSystemd()) await change('systemctl', ['daemon-reload']);
}

export class SyncStore {
  readonly staged: string;
  readonly cache: string;
  readonly #baseline: string;
  readonly #kept: string;
  readonly #reload: () => Promise<void>;

  constructor(folder: string, reload = reloadUnits) {
    this.staged = join(folder, 'staged');
    this.cache = join(folder, 'cache.json');
    this.#baseline = join(folder, 'baseline.json');
    this.#kept = join(folder, 'kept');
    this.#reload = reload;
  }

  /** A damaged baseline counts as none, with which no newer file is replaced. */
  baseline(): Baseline {
    const read = () => JSON.parse(textOf(this.#baseline)) as { files?: unknown };
    return Baseline.safeParse(orNull(read)?.files).data ?? {};
  }

  remember(agreed: Baseline): void {
    if (Object.keys(agreed).length === 0) return;
    const files = this.baseline();
    for (const [path, one] of Object.entries(agreed))
      if (one.serial >= (files[path]?.serial ?? 0)) files[path] = one;
    makePrivateFolder(dirname(this.#baseline));
    writeDurable(this.#baseline, JSON.stringify({ version: 1, files }));
  }

  stage(candidate: Candidate | null): void {
    fs.rmSync(this.staged, { recursive: true, force: true });
    if (candidate === null) return;
    makePrivateFolder(contentsIn(this.staged));
    writeDurable(listIn(this.staged), JSON.stringify(candidate));
  }

  /** Makes the staged change. Returns the folder with what it has replaced, if anything. */
  async commit(): Promise<string | null> {
    await checkCandidate(this.staged);
    const contents = contentsIn(this.staged);
    for (const name of ['', ...fs.readdirSync(contents)])
      withFile(join(contents, name), 0, fs.fsyncSync);
    // The clock may be set back, so a number gives the order.
    const number = Number.parseInt(this.#names().at(-1) ?? '0', 10) + 1;
    const day = new Date().toISOString().slice(0, 10);
    const folder = join(this.#kept, `${String(number).padStart(6, '0')}-${day}`);
    makePrivateFolder(this.#kept);
    fs.renameSync(this.staged, folder);
    for (const up of ['.', '..', '../..', '../../..']) syncFolder(join(this.#kept, up));
    await this.finish();
    return fs.existsSync(replacedIn(folder)) ? replacedIn(folder) : null;
  }

  unfinished(): string[] {
    return this.#changes().filter((folder) => fs.existsSync(contentsIn(folder)));
  }

  /** Completes a change. One that fails is taken back, because half of it was never rehearsed. */
  async finish(): Promise<void> {
    for (const folder of this.unfinished()) {
      try {
        await applyCandidate(folder);
      } catch (error) {
        await revertCandidate(folder);
        for (const path of [listIn(folder), contentsIn(folder)])
          fs.rmSync(path, { recursive: true });
        throw error;
      }
      await this.#reload();
      this.remember(readCandidate(folder).baseline);
      fs.rmSync(contentsIn(folder), { recursive: true });
      syncFolder(folder);
    }
  }

  /** Ends the module's history. The files that were replaced stay in `kept` in any case. */
  async close(
    revert: 'always' | 'ifPrepared' | 'never',
    spared: readonly string[] = [],
  ): Promise<void> {
    const folders = this.#changes();
    const wasPrepared = folders.some((folder) => readCandidate(folder).isFirst);
    const reverts = revert === 'always' || (revert === 'ifPrepared' && wasPrepared);
    for (const folder of folders.toReversed()) {
      fs.rmSync(contentsIn(folder), { recursive: true, force: true });
      if (reverts) await revertCandidate(folder, spared);
      if (reverts && folder === folders[0]) await this.#reload();
      fs.rmSync(listIn(folder));
    }
    for (const path of [this.staged, this.cache, this.#baseline])
      fs.rmSync(path, { recursive: true, force: true });
  }

  #names(): string[] {
    const names = orNull(() => fs.readdirSync(this.#kept)) ?? [];
    return names.filter((name) => /^\d{6}-/.test(name)).sort();
  }

  #changes(): string[] {
    const folders = this.#names().map((name) => join(this.#kept, name));
    return folders.filter((folder) => fs.existsSync(listIn(folder)));
  }
}
