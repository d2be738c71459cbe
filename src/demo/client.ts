/**
 * A database client that commits numbered rows without pause and records which ones were
 * acknowledged.
 */
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { postgresBin } from '../lab/databases.ts';
import type { Host, HostProcess } from '../lab/host.ts';

/** The database to which the client connects, with its password. */
export interface Database {
  readonly addr: string;
  readonly port?: number;
  readonly user: string;
  readonly password: string;
}

/** What the client observed since the last mark. */
export interface Waits {
  readonly rows: number;
  readonly connections: number;
  /** The longest time between two acknowledgements, including the current wait. */
  readonly longestMs: number;
}

/**
 * The time limits for connecting and for a commit. If a quarter of the wait so far is longer, that
 * is the limit.
 */
const connectMs = 300;
const commitMs = 1000;
/** The pause before the next try after a failed connection. */
const pauseMs = 20;
/** How long a query of the whole table may take. */
const askMs = 60_000;

/**
 * Returns the command line of psql for a client host: it reads no settings file and stops at the
 * first error.
 */
function psql(database: Database, ...words: readonly string[]): readonly string[] {
  const { addr, port = 5432, user } = database;
  const from = ['-h', addr, '-p', String(port), '-U', user, '-d', user];
  return [`${postgresBin()}/psql`, '-XAtq', '-v', 'ON_ERROR_STOP=1', ...from, ...words];
}

/**
 * A database connection. It uses psql line by line, so that every acknowledged commit is noticed at
 * once.
 */
class Session {
  readonly #process: HostProcess;
  #answer: (line: string | null) => void = () => undefined;
  #isOver = false;

  constructor(process: HostProcess) {
    this.#process = process;
    const { child } = process;
    // A lost connection is noticed when psql ends, so errors of the pipes can be ignored.
    child.stdin?.on('error', () => undefined);
    child.stderr?.resume();
    createInterface({ input: child.stdout as NodeJS.ReadableStream }).on('line', (line) =>
      this.#answer(line),
    );
    void process.ended.then(() => {
      this.#isOver = true;
      this.#answer(null);
    });
  }

  /**
   * Runs lines of SQL, then echoes `word`. Resolves with false if the echo does not arrive in time
   * or the connection is lost.
   */
  ask(lines: string, word: string, limitMs: number): Promise<boolean> {
    if (this.#isOver) return Promise.resolve(false);
    return new Promise((resolve) => {
      const end = (line: string | null): void => {
        clearTimeout(timer);
        this.#answer = () => undefined;
        resolve(line === word);
      };
      const timer = setTimeout(() => end(null), limitMs);
      this.#answer = end;
      this.#process.child.stdin?.write(`${lines}\\echo ${word}\n`);
    });
  }

  async end(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.#process.ended;
  }
}

export class Committer {
  readonly #host: Host;
  readonly #database: Database;
  readonly #intervalMs: number;
  /** The numbers of the rows whose COMMIT was acknowledged, in ascending order. */
  readonly #acknowledged: number[] = [];
  /** The last number whose COMMIT may have been sent. */
  #sent = 0;
  #lastMs = performance.now();
  #rows = 0;
  #connections = 0;
  #longestMs = 0;
  #isStopped = false;
  readonly #run: Promise<void>;

  /** Starts to commit rows at once, from a client host. It pauses for `intervalMs` after each row. */
  constructor(host: Host, database: Database, intervalMs = 0) {
    this.#host = host;
    this.#database = database;
    this.#intervalMs = intervalMs;
    this.#run = this.#write();
    // `stop` reports the error.
    this.#run.catch(() => undefined);
  }

  get acknowledged(): readonly number[] {
    return this.#acknowledged;
  }

  get sent(): number {
    return this.#sent;
  }

  get waits(): Waits {
    const longestMs = Math.max(this.#longestMs, performance.now() - this.#lastMs);
    return { rows: this.#rows, connections: this.#connections, longestMs };
  }

  /** Resets the figures. The current wait counts in full for the next phase. */
  mark(): void {
    this.#rows = 0;
    this.#connections = 0;
    this.#longestMs = 0;
  }

  /** Waits for `count` more acknowledged rows. Returns false if they do not arrive in time. */
  async more(count: number, limitMs: number): Promise<boolean> {
    const wanted = this.#acknowledged.length + count;
    const end = performance.now() + limitMs;
    while (this.#acknowledged.length < wanted) {
      if (this.#isStopped || performance.now() > end) return false;
      await delay(pauseMs);
    }
    return true;
  }

  /** Returns all numbers in the table in ascending order, as read through the virtual IP. */
  async found(): Promise<readonly number[]> {
    const argv = psql(this.#database, '-c', 'SELECT n FROM t ORDER BY n');
    const { stdout } = await this.#host.exec(argv, { env: this.#env, timeoutMs: askMs });
    return stdout.split('\n').filter(Boolean).map(Number);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#run;
  }

  get #env(): Readonly<Record<string, string>> {
    return { PGPASSWORD: this.#database.password };
  }

  #limit(leastMs: number): number {
    return Math.max(leastMs, (performance.now() - this.#lastMs) / 4);
  }

  async #write(): Promise<void> {
    while (!this.#isStopped) {
      const process = await this.#host.spawn(psql(this.#database), { env: this.#env });
      const session = new Session(process);
      // psql answers the first echo once it is connected.
      if (await session.ask('', 'hello', this.#limit(connectMs))) {
        this.#connections += 1;
        await this.#commit(session);
      }
      await session.end();
      if (!this.#isStopped) await delay(pauseMs + this.#intervalMs);
    }
  }

  /**
   * Commits rows until one of them is not acknowledged. It is unknown whether that row was stored.
   */
  async #commit(session: Session): Promise<void> {
    while (!this.#isStopped) {
      this.#sent += 1;
      const row = this.#sent;
      const lines = `BEGIN; INSERT INTO t VALUES (${row}); COMMIT;\n`;
      if (!(await session.ask(lines, `${row}`, this.#limit(commitMs)))) return;
      this.#acknowledged.push(row);
      const nowMs = performance.now();
      this.#longestMs = Math.max(this.#longestMs, nowMs - this.#lastMs);
      this.#lastMs = nowMs;
      this.#rows += 1;
      if (this.#intervalMs > 0) await delay(this.#intervalMs);
    }
  }
}
