/** Hands jobs to the process that talks to the receivers, and starts that process whenever it is missing. */
import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import type { Asked, Done, Job } from '../../alerts/job.ts';
import { DeliveryError } from '../../alerts/message.ts';
import { packageRoot } from '../../system/version.ts';
import { alertsAccount } from '../../system/accounts.ts';
import { startUnprivileged } from '../../system/unprivileged.ts';

/** Longer than the time limit of any channel. A process that needs this long hangs. */
const jobMs = 120_000;
const maxSaidChars = 2000;

export class SenderProcess {
  readonly #open = new Map<number, (done: Done) => void>();
  #child: ChildProcess | null = null;
  #count = 0;

  /** Starts the process before it is needed, because a failing server may not be able to start one. Or ends it. */
  set(isWanted: boolean): void {
    if (isWanted) this.#running();
    else this.#child?.kill('SIGKILL');
  }

  /** Rejects with a DeliveryError. */
  carry(job: Job): Promise<string> {
    const child = this.#running();
    const number = ++this.#count;
    return new Promise((resolve, reject) => {
      const late = setTimeout(() => child.kill('SIGKILL'), jobMs).unref();
      this.#open.set(number, ({ text, failure }) => {
        clearTimeout(late);
        this.#open.delete(number);
        if (failure === null) resolve(text);
        else reject(new DeliveryError(text, failure));
      });
      // If this fails, the end of the process fails the job.
      if (child.connected) child.send({ number, job } satisfies Asked, () => undefined);
    });
  }

  #running(): ChildProcess {
    if (this.#child !== null) return this.#child;
    const program = join(packageRoot, 'dist/programs/alerts.js');
    const env = { PATH: '/usr/bin:/bin', ...(process.env['TZ'] ? { TZ: process.env['TZ'] } : {}) };
    const child = startUnprivileged(program, env, alertsAccount(), [
      'ignore',
      'ignore',
      'pipe',
      'ipc',
    ]);
    this.#child = child;
    let said = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      said = (said + text).slice(-maxSaidChars);
    });
    const ended = (why: string): void => {
      if (this.#child !== child) return;
      this.#child = null;
      const text = `the process that sends alerts has ended: ${why}`;
      const failure = { isFinal: false, retryAfterMs: null };
      for (const [number, end] of this.#open) end({ number, text, failure });
    };
    child.on('message', (done: Done | null) => this.#open.get(done?.number ?? 0)?.(done as Done));
    child.on('error', (error) => ended(error.message));
    child.once('close', (code, signal) =>
      ended(/^\w*Error.*/m.exec(said)?.[0] ?? `${signal ?? code}`),
    );
    return child;
  }
}
