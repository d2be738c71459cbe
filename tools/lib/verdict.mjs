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
  /** The duration of each file, and how many of its tests have passed, failed and been skipped. */
  #files = new Map();
  #nameOf;

  /** `nameOf` gives the name of a test file in the report. */
  constructor(nameOf) {
    this.#nameOf = nameOf;
  }

  #of(file) {
    if (!this.#files.has(file))
      this.#files.set(file, { seconds: 0, passed: 0, failed: 0, skipped: 0 });
    return this.#files.get(file);
  }

  get hasFailed() {
    return this.#failures.length > 0;
  }

  fail(what, said, file) {
    if (file !== undefined) this.#of(file).failed++;
    this.#failures.push(what);
    if (failuresFile !== undefined) appendFileSync(failuresFile, `✖ ${what}\n${said}\n`);
  }

  /** Counts an event of node:test that ends a test or a suite. */
  count(file, { type, data }) {
    const what = `${this.#nameOf(file)}: ${data.name}`;
    const skip = data.skip ?? data.todo;
    if (type === 'test:fail') {
      // Such a suite only repeats a failure that has been counted.
      if (data.details.error?.failureType === 'subtestsFailed' && this.#of(file).failed > 0) return;
      const cause = causeOf(data);
      this.fail(what, String(cause?.stack ?? cause).slice(0, failureChars), file);
    } else if (skip !== undefined) {
      const reason = skip === true ? 'no reason was given' : skip;
      const isRefused = process.env['HOLDFAST_NO_SKIPS'] === '1' && !expectedSkip.test(reason);
      if (isRefused) this.fail(`${what} was skipped unexpectedly`, reason, file);
      else this.#skips.push(reason);
      this.#of(file).skipped++;
    } else if (data.details.type !== 'suite') {
      this.#passed++;
      this.#of(file).passed++;
    }
  }

  took(file, seconds) {
    this.#of(file).seconds = Math.ceil(seconds);
  }

  /** Returns what the record keeps of a file. One in which nothing has run has not passed. */
  outcomeOf(file) {
    const { seconds, passed, failed, skipped } = this.#of(file);
    if (failed > 0) return { result: 'failed', seconds };
    return { result: passed > 0 ? 'passed' : 'skipped', seconds, ...(skipped > 0 && { skipped }) };
  }

  /** Returns the lines that end the report. */
  summary() {
    const slowest = [...this.#files]
      .filter(([, { seconds }]) => seconds >= 10)
      .toSorted(([, one], [, other]) => other.seconds - one.seconds)
      .map(([file, { seconds }]) => `${this.#nameOf(file)} ${seconds} s`);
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
