/**
 * A check has failed while the machine was demonstrably too slow for it. The runner recognises the beginning of the
 * message, repeats the test alone, and lets it fail if it stays inconclusive. Lost data and two servers that answer
 * are never inconclusive, because no delay excuses them.
 */
export class Inconclusive extends Error {
  constructor(stall: string, failure: string) {
    super(`inconclusive: ${stall}: ${failure}`);
  }
}
