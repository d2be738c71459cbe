/** The cron jobs of one mirror on this server. They stay in their files, each behind a guard. */
import { mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { replaceFile, syncDirectory } from '../../system/durable.ts';
import { DurableFile } from '../../system/store.ts';
import { isWithin } from '../places.ts';
import { isCronScript, readCrontab, readCrontabs, readText, writeText } from './cron-files.ts';
import { Crontab } from './crontab.ts';
import {
  divertCrontab,
  divertedOf,
  followPackage,
  restoreCrontab,
  unwrapScript,
  wrapScript,
} from './diversions.ts';
import { guardOf } from './guard.ts';
import { belongs, jobsFile, jobsKind, type JobsRecord, type Scope, type Shares } from './scope.ts';

/**
 * What a server is left with: the `present` jobs, its `own` from before, or jobs that stay `guarded`
 * and so never run.
 */
export type Remainder = 'present' | 'own' | 'guarded';

/** A crontab, or a script that is a job as a whole. */
interface JobFile extends Pick<Crontab, 'text' | 'share' | 'meaning'> {
  withShare(module: string, share: string): JobFile;
}

/** The jobs at one moment. The other server receives the shares. */
interface Offer {
  readonly files: ReadonlyMap<string, JobFile>;
  readonly shares: Shares;
}

const scriptFile = (text: string): JobFile => ({
  text,
  share: () => text,
  meaning: () => text,
  withShare: (_, share) => scriptFile(share),
});

export class CronJobs {
  readonly #module: string;
  readonly #file: string;
  #record: JobsRecord;

  private constructor(state: string, module: string, record: JobsRecord) {
    this.#module = module;
    this.#file = jobsFile(state, module);
    this.#record = record;
  }

  /** Returns null for a module that leaves the jobs alone. */
  static async open(state: string, module: string): Promise<CronJobs | null> {
    const record = await DurableFile.inspect(jobsFile(state, module), jobsKind);
    return record && new CronJobs(state, module, record);
  }

  /** Guards the jobs of a scope, which may replace an earlier one. */
  static async take(state: string, module: string, scope: Scope, isFirst: boolean): Promise<void> {
    const blank = { scope, own: {}, agreed: null };
    const jobs = (await CronJobs.open(state, module)) ?? new CronJobs(state, module, blank);
    const left = scope.ignored.filter((path) => !jobs.scope.ignored.includes(path));
    await jobs.#giveBack(left, isFirst ? 'present' : 'own');
    await jobs.#store({ ...jobs.#record, scope });
    await jobs.guard();
  }

  get scope(): Scope {
    return this.#record.scope;
  }

  get hasAgreed(): boolean {
    return this.#record.agreed !== null;
  }

  /** Gives a guard to each job that lacks one. */
  async guard(): Promise<void> {
    for (const [path, table] of await readCrontabs()) {
      const { text, jobs } = this.#guarded(path, table);
      await this.#write(path, table.text, text);
      if (jobs.some(({ module }) => module === this.#module))
        await followPackage(path, (next) => this.#guarded(path, new Crontab(next, null)).text);
    }
    for (const path of this.#scripts) await wrapScript(path, this.#module, this.#guard);
  }

  async offer(): Promise<Offer> {
    const files = await this.#files();
    return { files, shares: textsOf(files, (file) => file.share(this.#module)) };
  }

  /** Notes that the other server has taken an offer, except for some paths. */
  settle({ files }: Offer, refused: readonly string[]): Promise<void> {
    return this.#agree(files, refused);
  }

  /** Notes that the other server has none of the jobs. */
  unsettle(): Promise<void> {
    return this.#agree(new Map(), []);
  }

  /** Takes the primary's jobs. Returns the paths that stay, because they were edited here. */
  async accept(shares: Shares, force: boolean): Promise<string[]> {
    const module = this.#module;
    // At first, the primary's jobs count, but a file that it lacks may hold the only ones.
    const edited = (await this.changed()).filter((path) => this.hasAgreed || !shares[path]);
    const files = await this.#files(Object.keys(shares));
    const refused: string[] = [];
    for (const [path, file] of files) {
      const next = file.withShare(module, shares[path] ?? '');
      if (next.meaning(module) === file.meaning(module)) continue;
      if (edited.includes(path) && !force) refused.push(path);
      else {
        if (edited.includes(path) || (!this.hasAgreed && file.text !== ''))
          await this.#keep(path, file.text);
        const own = { [path]: file.share(module), ...this.#record.own };
        await this.#store({ ...this.#record, own });
        await this.#write(path, await readText(path), next.text);
        files.set(path, next);
      }
    }
    await this.#agree(files, refused);
    return refused;
  }

  /** Returns the paths whose jobs have changed since both servers had the same. */
  async changed(): Promise<string[]> {
    const agreed = this.#record.agreed ?? {};
    return [...(await this.#files())]
      .filter(([path, file]) => file.meaning(this.#module) !== (agreed[path] ?? ''))
      .map(([path]) => path);
  }

  /** Can be repeated. Returns the files whose jobs stay guarded. */
  async release(remainder: Remainder): Promise<string[]> {
    await this.#giveBack(['/'], remainder);
    const left = remainder === 'guarded' ? Object.keys((await this.offer()).shares) : [];
    const outcome = await (await DurableFile.open(this.#file, jobsKind)).file.remove();
    if (!outcome.ok) throw outcome.error;
    return left;
  }

  async #giveBack(places: readonly string[], remainder: Remainder): Promise<void> {
    const module = this.#module;
    // A package's script is written for a server on which its service may be stopped.
    for (const path of this.#scripts) if (isWithin(path, places)) await unwrapScript(path, module);
    if (remainder === 'guarded') return;
    for (const [path, table] of await readCrontabs(Object.keys(this.#record.own))) {
      if (!isWithin(path, places)) continue;
      const { [path]: share, ...own } = this.#record.own;
      if (remainder === 'own' && share !== undefined) {
        const { text, jobs } = table.withShare(module, share);
        if (jobs.length === 0 && path !== '/etc/crontab') await rm(path, { force: true });
        else await writeText(path, table.text, text);
        // Without their guards, a repetition would not recognise these jobs, and add them again.
        await this.#store({ ...this.#record, own });
      }
      const present = await readCrontab(path);
      const { text, jobs } = present.guarded((job) => job.module === module, '');
      await writeText(path, present.text, text);
      if (jobs.every((job) => job.module === null)) await restoreCrontab(path);
    }
  }

  get #guard(): string {
    return guardOf(this.#module, this.scope.hostName !== null);
  }

  get #scripts(): string[] {
    const { packaged, ignored } = this.scope;
    return packaged.filter((path) => isCronScript(path) && !isWithin(path, ignored));
  }

  #guarded(path: string, table: Crontab): Crontab {
    return table.guarded((job) => belongs(job, path, this.scope, this.#module), this.#guard);
  }

  /** Returns the files as they are once all jobs have their guards. */
  async #files(more: readonly string[] = []): Promise<Map<string, JobFile>> {
    const files = new Map<string, JobFile>();
    const known = Object.keys(this.#record.agreed ?? {});
    for (const [path, table] of await readCrontabs([...known, ...more]))
      if (!isWithin(path, this.scope.ignored)) files.set(path, this.#guarded(path, table));
    for (const path of this.#scripts.map(divertedOf))
      files.set(path, scriptFile(await readText(path)));
    return files;
  }

  async #write(path: string, former: string, text: string): Promise<void> {
    if (text === former) return;
    await divertCrontab(path, former);
    await writeText(path, former, text);
  }

  #keep(path: string, text: string): Promise<void> {
    const copy = `${dirname(this.#file)}/replaced-${Date.now()}${path.replaceAll('/', '-')}`;
    return replaceFile(copy, Buffer.from(text, 'latin1'), 0o600);
  }

  async #agree(files: ReadonlyMap<string, JobFile>, refused: readonly string[]): Promise<void> {
    const former = this.#record.agreed;
    const agreed = textsOf(files, (file, path) =>
      refused.includes(path) ? (former?.[path] ?? '') : file.meaning(this.#module),
    );
    if (!isDeepStrictEqual(agreed, former)) await this.#store({ ...this.#record, agreed });
  }

  async #store(record: JobsRecord): Promise<void> {
    const folder = dirname(this.#file);
    if (await mkdir(folder, { recursive: true, mode: 0o700 })) await syncDirectory(dirname(folder));
    const outcome = await (await DurableFile.open(this.#file, jobsKind)).file.write(record);
    if (!outcome.ok) throw outcome.error;
    this.#record = record;
  }
}

function textsOf(
  files: ReadonlyMap<string, JobFile>,
  textOf: (file: JobFile, path: string) => string,
): Shares {
  const pairs = [...files].map(([path, file]) => [path, textOf(file, path)] as const);
  return Object.fromEntries(pairs.filter(([, text]) => text !== ''));
}
