/**
 * Counts the results of a run of tests. With HOLDFAST_NO_SKIPS=1, an unexpected skip is a failure. What has failed is
 * also appended to the file that HOLDFAST_FAILURES names, if it is set.
 */
import { appendFileSync } from 'node:fs';

/** How much is repeated of what a failure said. */
export const failureChars = 2500;
/** Tests that start the runner themselves do not inherit it. */
const failuresFile = process.env['HOLDFAST_FAILURES'];
delete process.env['HOLDFAST_FAILURES'];

/** These reasons cannot be removed by installing something. */
const expectedSkip = /^(this kernel|the history of this clone) /;

export const causeOf = ({ details: { error } }) => error?.cause ?? error;

export class Verdict {
  #passed = 0;
  #failures = [];
  /** The reason of each skip. A skipped suite never defines its tests, so it counts as one. */
  #skips = [];
  #seconds = new Map();

  get hasFailed() {
    return this.#failures.length > 0;
  }

  fail(what, said) {
    this.#failures.push(what);
    if (failuresFile !== undefined) appendFileSync(failuresFile, `✖ ${what}\n${said}\n`);
  }

  /** Counts an event of node:test that ends a test or a suite. */
  count(file, { type, data }) {
    const what = `${file}: ${data.name}`;
    const skip = data.skip ?? data.todo;
    if (type === 'test:fail') {
      // Such a suite only repeats a failure that has been counted.
      if (data.details.error?.failureType === 'subtestsFailed' && this.hasFailed) return;
      const cause = causeOf(data);
      this.fail(what, String(cause?.stack ?? cause).slice(0, failureChars));
    } else if (skip !== undefined) {
      const reason = skip === true ? 'no reason was given' : skip;
      const isRefused = process.env['HOLDFAST_NO_SKIPS'] === '1' && !expectedSkip.test(reason);
      if (isRefused) this.fail(`${what} was skipped unexpectedly`, reason);
      else this.#skips.push(reason);
    } else if (data.details.type !== 'suite') {
      this.#passed++;
    }
  }

  took(file, seconds) {
    if (seconds >= 10) this.#seconds.set(file, seconds);
  }

  /** Returns the lines that end the report. */
  summary() {
    const slowest = [...this.#seconds]
      .toSorted(([, one], [, other]) => other - one)
      .map(([file, seconds]) => `${file} ${seconds.toFixed(0)} s`);
    const reasons = [...new Set(this.#skips)].map(
      (reason) => `${this.#skips.filter((one) => one === reason).length} skipped: ${reason}`,
    );
    return [
      ...(slowest.length === 0 ? [] : [`slowest: ${slowest.join(', ')}`]),
      ...reasons,
      ...this.#failures.map((what) => `failed: ${what}`),
      `tests ${this.#passed + this.#failures.length + this.#skips.length}`,
      `pass ${this.#passed}`,
      `fail ${this.#failures.length}`,
      `skipped ${this.#skips.length}`,
      `duration_ms ${performance.now().toFixed(0)}`,
    ];
  }
}
