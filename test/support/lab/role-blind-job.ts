/**
 * A job that runs on both servers of a mirror and knows nothing of roles: it appends a line to a file whenever it can,
 * and syncs it. No line whose sync has succeeded may be lost.
 */
import { createInterface } from 'node:readline';
import type { Host, HostProcess } from '../../../src/lab/host.ts';
import { dir } from './pair-support.ts';

const file = `${dir}/orders`;
const program = `import itertools, os, sys, time
for n in itertools.count():
    line = f'{sys.argv[1]}-{n}\\n'.encode()
    try:
        with open('${file}', 'ab', buffering=0) as out:
            if out.write(line) == len(line):
                os.fsync(out)
                os.write(1, line)
    except OSError:
        pass
    time.sleep(0.005)`;

export class RoleBlindJob {
  readonly synced: string[] = [];
  readonly #running = new Map<string, HostProcess>();
  #starts = 0;

  /** Starts the job unless it is running. The module must be started there, or its directory is a plain one. */
  async start(host: Host): Promise<void> {
    if (this.#running.has(host.name)) return;
    const name = `${host.name}-${this.#starts++}`;
    const job = await host.spawn(['/usr/bin/python3', '-c', program, name]);
    this.#running.set(host.name, job);
    const forget = () => this.#running.delete(host.name);
    void job.ended.then(forget, forget);
    if (job.child.stdout === null) throw new Error('the job says nothing');
    createInterface({ input: job.child.stdout }).on('line', (line) => this.synced.push(line));
  }

  /** Does not wait for the end, because a sync may be waiting for a server that is cut off. */
  stop(host: Host): void {
    this.#running.get(host.name)?.kill('SIGKILL');
  }

  /** Returns the lines that were synced before this call, and that the primary lacks. */
  async lost(primary: Host): Promise<readonly string[]> {
    const synced = [...this.synced];
    const { stdout } = await primary.exec(['cat', file], { check: false });
    // A crash may leave the beginning of a line, which the next one then follows.
    const there = new Set(stdout.match(/s\d-\d+-\d+$/gm));
    return synced.filter((line) => !there.has(line));
  }
}
