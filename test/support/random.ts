/**
 * The seed for all random choices of the tests. `npm test` makes the same choices every time, so
 * that a change is not blamed for a problem that another seed would have found before it. Only the
 * timing of threads, processes and packets is left to chance. `npm run soak` explores new choices
 * with a seed from the clock. HOLDFAST_SEED repeats a seed that found a problem.
 */
import * as fc from 'fast-check';
import { seedSetting } from './seeds.ts';

const judged = 20_260_711;

/** The first seed. Later runs count up from it. */
export const firstSeed = seedSetting('HOLDFAST_SEED') ?? judged;

fc.configureGlobal({ seed: firstSeed });

export { fc };
