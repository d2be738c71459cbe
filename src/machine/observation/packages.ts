/** Reads dpkg's database. This blocks, so it belongs in a subprocess. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { orNull, textOf } from '../places.ts';

/** Packages may still list their files under /lib and /bin, which are links into /usr. */
const merged = (path: string): string =>
  /^\/(?:s?bin|lib\d*)\//.test(path) ? `/usr${path}` : path;

/** Removes the architecture, which dpkg adds to some names. */
export const plainName = (name: string): string => name.replace(/:.*/, '');

export class Packages {
  readonly #folder: string;
  #status: string | undefined;

  constructor(folder = '/var/lib/dpkg') {
    this.#folder = folder;
  }

  get exist(): boolean {
    return existsSync(`${this.#folder}/status`);
  }

  /** Returns the files and directories of a package. */
  pathsOf(name: string): string[] {
    // Only root can change these lists. Opening each name by name would take five times as long.
    const list = orNull(() => readFileSync(`${this.#folder}/info/${name}.list`, 'utf8'));
    return (list?.match(/[^\n]+/g) ?? []).map(merged);
  }

  /** Returns the packages that contain each path. This reads all lists, so ask for many at once. */
  ownersOf(paths: readonly string[]): ReadonlyMap<string, readonly string[]> {
    const owners = new Map(paths.map((path) => [merged(path), [] as string[]]));
    const files = paths.length === 0 ? [] : orNull(() => readdirSync(`${this.#folder}/info`));
    for (const file of files?.filter((one) => one.endsWith('.list')) ?? []) {
      const name = file.slice(0, -'.list'.length);
      for (const path of this.pathsOf(name)) owners.get(path)?.push(name);
    }
    return new Map(paths.map((path) => [path, owners.get(merged(path)) ?? []]));
  }

  /** Returns the packages that are built from the same source as one of these, including them. */
  familyOf(names: readonly string[]): string[] {
    const all = this.#records()
      .split('\n\n')
      .map((record) => {
        const field = (key: string) => new RegExp(`^${key}: (\\S+)`, 'm').exec(record)?.[1] ?? '';
        const suffix = field('Multi-Arch') === 'same' ? `:${field('Architecture')}` : '';
        return { name: field('Package') + suffix, source: field('Source') || field('Package') };
      });
    const sources = all.filter(({ name }) => names.includes(name)).map(({ source }) => source);
    return all.filter(({ source }) => sources.includes(source)).map(({ name }) => name);
  }

  /** Returns those of these packages that are installed, or on their way to it. */
  installedOf(names: readonly string[]): string[] {
    const state = /^Package: (\S+)\n(?:.+\n)*?Status: \S+ \S+ (?!config-files|not-installed)/gm;
    const installed = new Set(Array.from(this.#records().matchAll(state), ([, name]) => name));
    return names.filter((name) => installed.has(name));
  }

  /** Returns true if a file is no longer as its package has shipped it. */
  isChanged(path: string, name: string): boolean {
    const shipped = this.#sumOfConffile(path) ?? this.#sumIfTouched(path, name);
    if (shipped === undefined) return false;
    return shipped !== orNull(() => createHash('md5').update(readFileSync(path)).digest('hex'));
  }

  #records(): string {
    return (this.#status ??= textOf(`${this.#folder}/status`));
  }

  #sumOfConffile(path: string): string | undefined {
    if (path.startsWith('/usr/')) return undefined;
    return this.#records().split(`\n ${path} `, 2)[1]?.slice(0, 32);
  }

  /** dpkg writes the list after the files, so only a file that is newer needs to be read. */
  #sumIfTouched(path: string, name: string): string | undefined {
    const info = `${this.#folder}/info/${name}`;
    if (!orNull(() => statSync(path).mtimeMs > statSync(`${info}.list`).mtimeMs)) return undefined;
    const lines = textOf(`${info}.md5sums`).split('\n');
    return lines.find((line) => merged(`/${line.slice(34)}`) === path)?.slice(0, 32);
  }
}
