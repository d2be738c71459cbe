import type { ChildProcess } from 'node:child_process';
import { startProbe } from './probe-process.ts';

interface Asked {
  readonly answer: Promise<string | null | undefined>;
  readonly take: (command: string | null | undefined) => void;
}

/** An answer that takes longer is not waited for. */
const limitMs = 1000;

/**
 * Reads the command lines of processes. The kernel may make the reader wait for a process that hangs, so this is left to
 * holdfast-probe.
 */
export class CommandLines {
  readonly #folder: string;
  /** The questions without an answer. There is at most one for each process. */
  readonly #asked = new Map<string, Asked>();
  #last = new Map<string, string>();
  #probe: ChildProcess | null = null;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /**
   * Resolves to the command line, with spaces between the arguments, or to null if the process is gone. If it cannot be
   * read at the moment, the last one counts, or undefined if there is none.
   * @param id "PID START", as in a list of ProcessTable
   */
  of(id: string): Promise<string | null | undefined> {
    const known = this.#asked.get(id);
    if (known !== undefined) return known.answer;
    let take: Asked['take'] = () => undefined;
    const answer = new Promise<string | null | undefined>((resolve) => {
      // If this process was busy, the answer may be waiting in the pipe, which is read only after the timers.
      const limit = setTimeout(() => setImmediate(() => resolve(this.#last.get(id))), limitMs);
      take = (command) => {
        clearTimeout(limit);
        resolve(command);
      };
    });
    this.#asked.set(id, { answer, take });
    this.#probe ??= this.#start();
    this.#probe.stdin?.write(`${id}\n`);
    return answer;
  }

  /** Forgets all other processes. */
  keep(ids: ReadonlySet<string>): void {
    this.#last = new Map([...this.#last].filter(([id]) => ids.has(id)));
  }

  #start(): ChildProcess {
    const probe = startProbe(['commands', this.#folder], {
      line: (text) => {
        const [, id = '', command] = /^(\d+ \d+)(?: (.*))?$/.exec(text) ?? [];
        if (command !== undefined) this.#last.set(id, command);
        this.#asked.get(id)?.take(command ?? null);
        this.#asked.delete(id);
      },
      gone: () => {
        if (this.#probe !== probe) return;
        this.#probe = null;
        for (const [id, { take }] of this.#asked) take(this.#last.get(id));
        this.#asked.clear();
      },
    });
    return probe;
  }
}
