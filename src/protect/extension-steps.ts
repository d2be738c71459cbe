/** What one server does for an extension of its module. extension.ts has the sequence. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { unordered } from '../agent/journal/order-context.ts';
import { isWithin } from '../machine/places.ts';
import { engineFolder } from '../agent/mirror/ports.ts';
import { refuseHolders } from '../agent/mirror/engine/directory-holders.ts';
import { stopOn } from '../cluster/modules/undo.ts';
import type { Agent } from '../contract/agent.ts';
import { readPackage } from '../module/package.ts';
import { searchHolders } from '../native/replica.ts';
import { packedWith } from '../presets/module-files.ts';
import type { Paths } from '../system/paths.ts';
import { run, systemctl, unique } from './commands.ts';
import { installNameLibrary } from './host-name.ts';
import { filledIn, formerTexts, restoreFiles, writeFiles } from './preset-files.ts';
import type { Extension, ProtectRecord } from './record.ts';
import {
  bringBack,
  createMissing,
  dissolve,
  filesIn,
  quarantineName,
  setAside,
  unmark,
} from './set-aside.ts';
import { linkedFiles, missingLinks } from './unit-links.ts';
import { joinedStates, statesOf, withHelpers } from './unit-states.ts';

export interface ExtensionPorts {
  readonly agent: Agent;
  readonly paths: Paths;
  readonly write: (record: ProtectRecord) => Promise<void>;
  /** Takes the units of a record out of the boot, and guards its jobs. */
  readonly claim: (record: ProtectRecord, isSource: boolean) => Promise<void>;
}

export class ExtensionSteps {
  readonly #ports: ExtensionPorts;
  readonly #module: string;
  #record: ProtectRecord;

  constructor(record: ProtectRecord, ports: ExtensionPorts) {
    this.#ports = ports;
    this.#record = record;
    this.#module = record.plan.module;
  }

  /** Stores what `takeBack` needs. An `unprotect` from now on also undoes the attempt. */
  async open(extension: Extension): Promise<void> {
    const { serving, files } = this.#record;
    const archive = await this.#ports.agent.packageModule(this.#module);
    const texts = await formerTexts(await this.#filesOf(extension));
    const former = { serving, files, texts, archive: Buffer.from(archive).toString('base64') };
    await this.#change({
      serving: extension.assignment.serving,
      files: this.#withFiles(texts),
      open: { phase: 'trial', extension, former },
    });
  }

  /** Puts the extension in force on the server that serves. */
  async attempt(extension: Extension): Promise<void> {
    const { agent } = this.#ports;
    const { restarts, units, dirs, position, inner = [] } = extension;
    const archive = await this.#prepare(extension);
    if (restarts) await this.#vacate(units, dirs);
    else await systemctl('start', units);
    if (inner.length > 0) await this.#forgetCopy();
    for (const dir of inner) await dissolve(dir, dirs.find((one) => isWithin(dir, [one])) ?? dir);
    await agent.installModule(this.#module, archive, true);
    // Neither the first directory of a mirror nor a wider one has a history by which it could be known.
    if (inner.length > 0 || (dirs.length > 0 && position === 0))
      await unordered(() => agent.prim(this.#module, false, true));
    else if (restarts) await agent.command(this.#module, 'start');
  }

  async enter(phase: 'trial' | 'committed'): Promise<void> {
    const { open } = this.#record;
    if (open !== undefined) await this.#change({ open: { ...open, phase } });
  }

  close(): Promise<void> {
    return this.#change({ open: undefined });
  }

  /** Undoes an attempt that is not committed. Can be repeated. */
  async takeBack(): Promise<void> {
    const { agent, paths } = this.#ports;
    const { open, serving } = this.#record;
    if (open?.phase !== 'trial') return;
    const { former, extension } = open;
    if (extension.restarts) await stopOn(agent, this.#module);
    await restoreFiles(former.texts);
    if (former.texts.length > 0) await run('systemctl', 'daemon-reload');
    await agent.installModule(this.#module, Buffer.from(former.archive, 'base64'), true);
    for (const [at, dir] of extension.dirs.entries()) {
      // The engine would refuse any other directory at this position (native/replica/worker/copy_mark.h).
      const note = join(engineFolder(paths, this.#module), `copy${extension.position + at}`);
      await rm(note, { force: true });
      await unmark(dir);
    }
    // Only the other server can tell whether this one still has the newest data; see `settleExtension`.
    if (extension.inner?.length) await this.#forgetCopy();
    else if (extension.restarts) await agent.command(this.#module, 'start');
    const stopped = serving.active.filter((unit) => !former.serving.active.includes(unit));
    // A broken unit, which may be the very failure, must not have the module restarted again and again.
    for (const verb of ['reset-failed', 'start']) await systemctl(verb, stopped).catch(() => null);
    await this.#change({
      serving: former.serving,
      files: former.files,
      open: { ...open, phase: 'undone' },
    });
  }

  /** Makes a committed extension part of this server. Can be repeated. */
  async adopt(extension: Extension): Promise<void> {
    const { agent, claim } = this.#ports;
    const { id, units, dirs } = extension;
    if (this.#record.id !== extension.assignment.id || this.#record.ending !== null) return;
    if (this.#record.extended?.id === id && this.#record.extended.isDone) return;
    const isSource = this.#record.open?.extension.id === id;
    if (this.#record.extended?.id !== id) await this.#widen(extension, isSource);
    await claim(this.#record, isSource);
    if (!isSource) {
      const archive = await this.#prepare(extension);
      const { state } = agent.status().modules.find(({ name }) => name === this.#module) ?? {};
      const serves = ['UP', 'PRIM', 'ALONE'].includes(state ?? '');
      const restarts = extension.restarts && !serves;
      await createMissing(extension.assignment.folders);
      if (restarts) await this.#vacate(units, dirs);
      else if (serves) await systemctl('start', units);
      else await systemctl('stop', await withHelpers(units));
      if (restarts) await this.#setAside(extension);
      await agent.installModule(this.#module, archive, true);
      if (restarts) await agent.second(this.#module, dirs.length > 0 ? 'fullsync' : 'plain');
    }
    await this.#change({ extended: { id, isDone: true } });
  }

  async #widen(extension: Extension, isSource: boolean): Promise<void> {
    const { id, assignment, units, dirs, inner = [] } = extension;
    const { before, links, aside, keptLinks = [], unmoved = [] } = this.#record;
    const states = await statesOf(units);
    // After `unprotect`, these units belong where the data ends up, and not here as well.
    const own =
      isSource && assignment.plan.mode === 'mirror' ? { enabled: [], active: [] } : states;
    await this.#change({
      ...assignment,
      before: joinedStates(before, own),
      links: [...links, ...(await linkedFiles(states.enabled))],
      keptLinks: [...keptLinks, ...missingLinks(assignment.keptLinks)],
      files: this.#withFiles(await formerTexts(await this.#filesOf(extension))),
      unmoved: [...unmoved, ...dirs],
      // A primary's own files from these cannot return, just as if they had been purged.
      aside: aside && isSource ? { ...aside, filled: unique([...aside.filled, ...inner]) } : aside,
      extended: { id, isDone: false },
    });
  }

  /** The engine then takes whatever is in the directories for a new copy. */
  #forgetCopy(): Promise<void> {
    return rm(engineFolder(this.#ports.paths, this.#module), { recursive: true, force: true });
  }

  async #setAside({ dirs, inner = [] }: Extension): Promise<void> {
    // This server's own files return first, so that they are set aside as one tree.
    for (const dir of inner) {
      const { aside } = this.#record;
      const isCopy = aside !== null && existsSync(join(dir, '.holdfast-copy'));
      if (isCopy) await setAside(dir, quarantineName(Date.now()), []);
      await unmark(dir);
      if (aside === null || !existsSync(filesIn(dir, aside.folder))) continue;
      await bringBack(dir, aside.folder);
      await this.#change({
        aside: { ...aside, filled: aside.filled.filter((one) => one !== dir) },
      });
    }
    for (const dir of dirs) {
      const { aside, unmoved = [], notReplicated } = this.#record;
      if (!unmoved.includes(dir)) continue;
      const folder = aside?.folder ?? quarantineName(Date.now());
      const filled = (await setAside(dir, folder, notReplicated)) ? [dir] : [];
      await this.#change({
        aside: aside && { ...aside, filled: unique([...aside.filled, ...filled]) },
        unmoved: unmoved.filter((one) => one !== dir),
      });
    }
  }

  /** Does all that needs no stop, and returns the new archive of the module. */
  async #prepare(extension: Extension): Promise<Uint8Array> {
    const files = await this.#filesOf(extension);
    if (extension.assignment.jobs?.hostName) await installNameLibrary();
    await writeFiles(files);
    if (files.length + extension.units.length > 0) await run('systemctl', 'daemon-reload');
    const present = await this.#ports.agent.packageModule(this.#module);
    return packedWith(readPackage(this.#module, present), extension.moduleFiles);
  }

  async #vacate(units: readonly string[], dirs: readonly string[]): Promise<void> {
    await stopOn(this.#ports.agent, this.#module);
    await systemctl('stop', await withHelpers(units));
    if (dirs.length > 0) refuseHolders(this.#module, await searchHolders(dirs));
  }

  #filesOf({ files, assignment, lan }: Extension) {
    const { agent } = this.#ports;
    const place = { cluster: agent.cluster().config, node: agent.node, lan };
    return filledIn(files, assignment.plan, place);
  }

  /** The oldest text of a file is the one that `unprotect` restores. */
  #withFiles(texts: ProtectRecord['files']): ProtectRecord['files'] {
    const { files } = this.#record;
    return [...files, ...texts.filter(({ path }) => files.every((one) => one.path !== path))];
  }

  async #change(fields: Partial<ProtectRecord>): Promise<void> {
    const record = { ...this.#record, ...fields };
    await this.#ports.write(record);
    this.#record = record;
  }
}
