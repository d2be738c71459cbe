/**
 * An agent that finds the memory of another holdfastd: a copy of the real one, with the versions
 * and the additional bytes that the arguments name. It prints the outcome, and ends holdfastd.
 */
import { openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { openBeat } from '../../../src/native/beat.ts';

const [file = '', lowest, highest, more] = process.argv.slice(2);
const memory = Buffer.concat([readFileSync('/proc/self/fd/4'), Buffer.alloc(Number(more ?? 0))]);
if (lowest !== undefined) {
  memory.writeUInt32LE(memory.length, 4);
  memory.writeUInt32LE(Number(lowest), 8);
  memory.writeUInt32LE(Number(highest), 12);
}
writeFileSync(file, memory);
try {
  writeSync(1, `version ${openBeat({ socket: 3, shm: openSync(file, 'r+') }).version}`);
} catch (error) {
  writeSync(1, String(error));
}
process.exit(64);
