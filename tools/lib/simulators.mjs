/**
 * The quick tests of the simulators only compute, and no clock matters to them. They therefore take
 * the processor time that the other tests leave. Each test process imports this file first.
 */
import { constants, setPriority } from 'node:os';

export const isSimulator = (file) => file.includes('/dist/test/unit/sim/');

if (isSimulator(process.argv[1] ?? '')) setPriority(constants.priority.PRIORITY_LOW);
