/**
 * Starts the console's process as long as it is needed, and starts it again when it ends. It runs without root, and
 * ends when its standard input closes, so it never outlives the agent. The agent never waits for it.
 */
import type { ChildProcess } from 'node:child_process';
import { alertId } from '../messages/alert-ids.ts';
import type { Alerts } from './alerts/active-alerts.ts';
import type { Account } from '../system/accounts.ts';
import type { Logger } from '../system/logger.ts';
import { startUnprivileged } from '../system/unprivileged.ts';

export interface ConsoleProcessOptions {
  /** The program, which Node.js runs. */
  readonly program: string;
  readonly env: Readonly<Record<string, string>>;
  readonly account: Account;
  /** The port of the console, for the alert. */
  readonly port: () => number;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
  /** Pauses before another start; the last one repeats. */
  readonly pausesMs?: readonly number[];
}

const pauses: readonly number[] = [1000, 2000, 5000, 15_000, 60_000];
/** Whoever has run for this long has not failed. */
const steadyMs = 10_000;
/** Time to end after the standard input has closed. */
const endMs = 3000;
const maxSaidChars = 2000;

export class ConsoleProcess {
  readonly #options: ConsoleProcessOptions;
  #isWanted = false;
  #child: ChildProcess | null = null;
  #again: NodeJS.Timeout | null = null;
  /** How often it has ended early, one time after the other. */
  #failures = 0;

  constructor(options: ConsoleProcessOptions) {
    this.#options = options;
  }

  get pid(): number | null {
    return this.#child?.pid ?? null;
  }

  /** Starts or ends the process. */
  set(isWanted: boolean): void {
    if (isWanted === this.#isWanted) return;
    this.#isWanted = isWanted;
    if (isWanted && this.#child === null) this.#start();
    if (!isWanted) this.#end();
  }

  #start(): void {
    this.#again = null;
    const { program, env, account, logger } = this.#options;
    const child = startUnprivileged(program, env, account, ['pipe', 'ignore', 'pipe']);
    this.#child = child;
    // The process may have ended already.
    child.stdin?.on('error', () => null);
    if (child.pid !== undefined) logger.info('the console has been started', { pid: child.pid });
    let said = '';
    child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      said = (said + text).slice(-maxSaidChars);
    });
    const steady = setTimeout(() => {
      if (this.#child === child) this.#succeed();
    }, steadyMs).unref();
    const ended = (why: string): void => {
      if (this.#child !== child) return;
      this.#child = null;
      clearTimeout(steady);
      this.#ended(why);
    };
    child.once('error', (error) => ended(error.message));
    // `close` comes when everything that the process has written is here.
    child.once('close', (code, signal) => ended(said.trim() || `it ended with ${signal ?? code}`));
  }

  #succeed(): void {
    this.#failures = 0;
    this.#options.alerts.set(alertId('console'), false, 'warning', '');
  }

  #ended(why: string): void {
    if (!this.#isWanted) return;
    const { alerts, logger, port, pausesMs = pauses } = this.#options;
    const pauseMs = pausesMs[Math.min(this.#failures, pausesMs.length - 1)] ?? 0;
    this.#failures += 1;
    logger.warn('the console has ended', { why });
    // The process of a former agent may take a moment to leave the port.
    if (this.#failures > 1) alerts.set(alertId('console'), true, 'warning', advice(why, port()));
    this.#again = setTimeout(() => this.#start(), pauseMs).unref();
  }

  #end(): void {
    if (this.#again !== null) clearTimeout(this.#again);
    this.#again = null;
    this.#succeed();
    const child = this.#child;
    if (child === null) return;
    this.#child = null;
    const kill = setTimeout(() => child.kill('SIGKILL'), endMs).unref();
    child.once('close', () => clearTimeout(kill));
    child.stdin?.end();
  }
}

function advice(why: string, port: number): string {
  if (why.includes('EADDRINUSE')) {
    return (
      `the console cannot use port ${port} of this server, because another program has it: ` +
      `\`ss -ltnp 'sport = :${port}'\` names the program; end it, or set another port with <console port="…"/> in cluster.xml`
    );
  }
  const [first = ''] = why.split('\n');
  return `the console of this server keeps ending: ${first.slice(0, 300)}; the consoles of the other servers are not affected`;
}
