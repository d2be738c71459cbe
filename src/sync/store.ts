/**
 * What a server stores for `sync` about one module: its baseline and approved paths, the staged
 * change, and in `kept` those that it has made. A change there whose new contents still exist is
 * not complete.
 */
import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { makePrivateFolder, syncFolder, writeDurable } from '../system/durable.ts';
import { orNull, textOf } from '../machine/places.ts';
import { Approval, joined } from './approval.ts';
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
import { hasSystemd } from '../machine/unit-files.ts';

/** Generators make units from other files too, as from the clusters in /etc/postgresql. */
export async function reloadUnits(): Promise<void> {
  if (hasSystemd()) await change('systemctl', ['daemon-reload']);
}

/** One change for the audit trail. For an account, `path` is its name. */
export interface Made {
  readonly action: string;
  readonly path: string;
}

const madeBy = ({ additions, changes }: Candidate): Made[] => [
  ...additions.groups.map(({ name }) => ({ action: 'add-group', path: name })),
  ...additions.users.map(({ name }) => ({ action: 'add-user', path: name })),
  ...additions.memberships.map(({ user, group }) => ({
    action: 'add-member',
    path: `${user}:${group}`,
  })),
  ...changes.map(({ path, after }) => ({ action: after === null ? 'remove' : 'write', path })),
];

export class SyncStore {
  /** What this object has changed on the server. */
  made: readonly Made[] = [];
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
    return Baseline.safeParse(this.#stored()?.files).data ?? {};
  }

  /** Before 0.4.0, nothing was approved, so a module keeps what its servers have had in common. */
  approval(): Approval {
    const stored = this.#stored()?.approval;
    if (stored === undefined) return joined({ inherited: Object.keys(this.baseline()) });
    return joined(Approval.safeParse(stored).data);
  }

  #stored() {
    return orNull(
      () => JSON.parse(textOf(this.#baseline)) as { files?: unknown; approval?: unknown },
    );
  }

  remember(agreed: Baseline, approved?: Partial<Approval>): void {
    const former = this.approval();
    const approval = joined(former, approved);
    if (Object.keys(agreed).length === 0 && isDeepStrictEqual(approval, former)) return;
    const files = this.baseline();
    for (const [path, one] of Object.entries(agreed))
      if (one.serial >= (files[path]?.serial ?? 0)) files[path] = one;
    makePrivateFolder(dirname(this.#baseline));
    writeDurable(this.#baseline, JSON.stringify({ version: 1, files, approval }));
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
      const candidate = readCandidate(folder);
      this.made = [...this.made, ...madeBy(candidate)];
      this.remember(candidate.baseline);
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
      const undone = reverts ? await revertCandidate(folder, spared) : [];
      this.made = [...this.made, ...undone.map(({ path }) => ({ action: 'revert', path }))];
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
