/** Tells the agent about logins and logouts, for its audit. Reports wait here while the agent does not answer. */
import { isIP } from 'node:net';
import type { LoginReport } from '../contract/answers/audit.ts';
import { HoldfastError } from '../errors.ts';
import { FailureLimit } from '../system/failure-limit.ts';
import type { AgentLink } from './agent-link.ts';

const perRequest = 50;
/** Failures may fill only half of this room. */
const maxWaiting = 4000;

export class LoginReports {
  readonly #link: AgentLink;
  readonly #waiting: LoginReport[] = [];
  readonly #failures = new FailureLimit(({ from, code }, count) => {
    const error = { code, message: `${count} more logins have failed` };
    this.add({ event: 'login', by: '', from, count, error });
  });

  constructor(link: AgentLink) {
    this.#link = link;
  }

  add(report: LoginReport): void {
    if (this.#waiting.length >= (report.error === undefined ? maxWaiting : maxWaiting / 2)) return;
    // The agent would refuse the whole request for one text that is too long.
    const from = isIP(report.from) === 0 ? '' : report.from.slice(0, 64);
    const waiting = this.#waiting.push({ ...report, from, by: report.by.slice(0, 200) });
    if (waiting === 1) void this.#sendAll();
  }

  addFailure(attempt: Pick<LoginReport, 'method' | 'by' | 'from'>, cause: unknown): void {
    const { code, message } =
      cause instanceof HoldfastError ? cause : { code: 'HF-API-005', message: String(cause) };
    if (!this.#failures.admits({ by: '', from: attempt.from, code })) return;
    this.add({ event: 'login', ...attempt, error: { code, message: message.slice(0, 500) } });
  }

  async #sendAll(): Promise<void> {
    while (this.#waiting.length > 0) {
      const reports = this.#waiting.slice(0, perRequest);
      await this.#link.deliver('audit', { reports }).catch(() => null);
      this.#waiting.splice(0, reports.length);
    }
  }
}
