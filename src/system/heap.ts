/**
 * Keeps the agent small. V8 would let the space for new objects grow to three times 16 MiB, and a program that
 * mostly waits would hold about 30 MiB of garbage there. Import this file before anything that allocates. V8
 * reads the flag whenever the space grows (SemiSpaceNewSpace::Grow), so it can be set at run time;
 * --max-semi-space-size cannot.
 */
import { setFlagsFromString } from 'node:v8';

setFlagsFromString('--semi-space-growth-factor=1');
// The optimizing compiler would otherwise use a third as much processor time as the agent itself during its first
// minutes, mostly to inline functions that run a few times a second. Loops over buckets are still optimized.
setFlagsFromString('--no-turbo-inlining');
