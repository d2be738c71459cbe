/**
 * Reads and edits the text of a crontab. The *share* of a module is a crontab without the jobs of
 * anybody else.
 */
import { anyGuard } from './guard.ts';

export interface Job {
  /** The line up to the command. */
  readonly head: string;
  readonly user: string;
  /** The module whose guard precedes the command. */
  readonly module: string | null;
  readonly command: string;
}

const times = String.raw`[ \t]*(?:@\w+[ \t]+|[\d*-]\S*[ \t]+(?:\S+[ \t]+){4})`;
const userLine = new RegExp(String.raw`^(${times})()(\S.*)$`, 's');
const systemLine = new RegExp(String.raw`^(${times}(\S+)[ \t]+)(\S.*)$`, 's');
const variableIn = (line: string) => /^\s*([a-z_]\w*)\s*=/i.exec(line)?.[1];

/** No server is primary when it boots, so these jobs stay with each server. */
export const isAtBoot = ({ head }: Job): boolean => head.trim().startsWith('@reboot');

export class Crontab {
  readonly text: string;
  readonly #owner: string | null;
  readonly #lines: readonly { readonly line: string; readonly job: Job | null }[];

  /** Without an `owner`, each line names its user. */
  constructor(text: string, owner: string | null) {
    this.text = text;
    this.#owner = owner;
    this.#lines = text.split('\n').map((line) => {
      const [, head, user = '', rest = ''] = (owner ? userLine : systemLine).exec(line) ?? [];
      if (head === undefined) return { line, job: null };
      const [guard = '', module = null] = anyGuard.exec(rest) ?? [];
      const command = rest.slice(guard.length);
      return { line, job: { head, user: owner ?? user, module, command } };
    });
  }

  get jobs(): Job[] {
    return this.#lines.flatMap(({ job }) => job ?? []);
  }

  /** Puts a guard before some jobs, in place of the one that they have. */
  guarded(isMeant: (job: Job) => boolean, guard: string): Crontab {
    return this.#of(
      this.#lines.map(({ line, job }) =>
        job !== null && isMeant(job) ? job.head + guard + job.command : line,
      ),
    );
  }

  /** Returns an empty text if the module has no job here. */
  share(module: string): string {
    if (this.jobs.every((job) => job.module !== module)) return '';
    return this.#keeping((job) => job.module === module).text;
  }

  /** Returns a text that changes only with the module's jobs and their variables. */
  meaning(module: string): string {
    return this.#settings()
      .jobs.filter(({ job }) => job.module === module)
      .flatMap(({ job, variables }) => [...variables.toSorted(), job.head + job.command])
      .join('\n');
  }

  /** Replaces the jobs of a module. Other jobs keep their place and their variables. */
  withShare(module: string, share: string): Crontab {
    const given = new Crontab(share, this.#owner);
    if (given.meaning(module) === this.meaning(module)) return this;
    let result = this.#keeping((job) => job.module !== module);
    if (result.jobs.length === 0 && share !== '') return given;
    for (const { line, variables } of given.#settings().jobs) {
      const { last } = result.#settings();
      const lacking = variables.filter((one) => !last.includes(one));
      result = this.#of([result.text.replace(/\n$/, ''), ...lacking, line, '']);
    }
    return result;
  }

  /** Returns the assignments that are in force for each job, and at the end. */
  #settings() {
    const variables = new Map<string, string>();
    const jobs = this.#lines.flatMap(({ line, job }) => {
      const name = variableIn(line);
      if (name !== undefined) variables.set(name, line);
      return job === null ? [] : { line, job, variables: [...variables.values()] };
    });
    return { jobs, last: [...variables.values()] };
  }

  #keeping(isKept: (job: Job) => boolean): Crontab {
    return this.#of(this.#lines.flatMap(({ line, job }) => (!job || isKept(job) ? line : [])));
  }

  #of(lines: readonly string[]): Crontab {
    return new Crontab(lines.join('\n'), this.#owner);
  }
}
