/** Compares installed modules with the templates, and remembers from which version each one was made. */
import { isUtf8 } from 'node:buffer';
import { lstat, readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { moduleDirs } from '../../module/name.ts';
import { readUserconfig } from '../../module/package.ts';
import type { Paths } from '../../system/paths.ts';
import { DurableFile } from '../../system/store.ts';
import {
  closestVersion,
  earlierVersions,
  likeness,
  originKind,
  presentVersions,
  type TemplateVersion,
  userconfig,
} from './history.ts';
import type { Situation } from './update-plan.ts';

/** A larger file has nothing left of its template, and comparing it would hold up the agent. */
const textMaxBytes = 128 * 1024;

type Versions = readonly TemplateVersion[];

export class Origins {
  readonly #paths: Paths;
  #versions: Promise<[earlier: Versions, present: Versions]> | null = null;

  constructor(paths: Paths) {
    this.#paths = paths;
  }

  /**
   * Returns null if the module was not made from a template.
   * @param isNew true if its files have just been installed, so that what was remembered may no longer apply
   */
  async situation(name: string, inForce: string | null, isNew = false): Promise<Situation | null> {
    // Modules that are compared at the same time share the templates, but the agent does not keep them.
    this.#versions ??= Promise.all([earlierVersions(), presentVersions()]).finally(() => {
      this.#versions = null;
    });
    const [earlier, presents] = await this.#versions;
    const noted = (await this.#open(name)).stored.value;
    const all = [...earlier, ...(noted === null ? [] : [noted]), ...presents];
    const { installed, fixed } = await this.#read(name, all);
    // Later files may have been copied by hand, or by an update that was cut short. Earlier ones are a way back.
    const last = all.findIndex((one) => isDeepStrictEqual(one, noted));
    const closest = closestVersion(installed, isNew || noted === null ? all : all.slice(0, last));
    const least = closest === null ? 1 : likeness(installed, closest);
    const origin =
      noted !== null && !isNew && likeness(installed, noted) >= least ? noted : closest;
    const present = presents.find(({ template }) => template === origin?.template);
    if (origin === null || present === undefined) return null;
    const versions = all.filter(({ template }) => template === origin.template);
    return { name, installed, fixed, inForce, origin, present, versions };
  }

  /** Throws HF-AGENT-100. */
  async remember(name: string, origin: TemplateVersion): Promise<void> {
    const outcome = await (await this.#open(name)).file.write(origin);
    if (!outcome.ok) throw outcome.error;
  }

  #open(name: string) {
    return DurableFile.open(join(moduleDirs(this.#paths, name).state, 'template.json'), originKind);
  }

  /** Reads the scripts of a module, and its other files that any template has had. */
  async #read(name: string, versions: Versions): Promise<Pick<Situation, 'installed' | 'fixed'>> {
    const { root, bin } = moduleDirs(this.#paths, name);
    // Names with a dot or a tilde are mostly backups.
    const scripts = (await readdir(bin).catch(() => [])).filter((file) =>
      /^[\w-]+(\.sh)?$/.test(file),
    );
    const known = versions.flatMap(({ files }) => Object.keys(files));
    const installed: Record<string, string> = {};
    const fixed = new Set<string>();
    for (const path of new Set([...known, ...scripts.map((file) => `bin/${file}`)])) {
      const file = join(root, path);
      const entry = await lstat(file).catch(() => null);
      if (entry === null) continue;
      const target = await stat(file).catch(() => entry);
      const bytes = target.isFile() && target.size <= textMaxBytes ? await readFile(file) : null;
      installed[path] = bytes === null || bytes.includes(0) ? '' : bytes.toString();
      if (!entry.isFile() || bytes === null || !isUtf8(bytes) || installed[path] === '')
        fixed.add(path);
    }
    installed[userconfig] = await readUserconfig(this.#paths, name);
    return { installed, fixed };
  }
}
