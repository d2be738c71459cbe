/** Reads a file that a user has named. */
import { fstatSync, readFileSync } from 'node:fs';

/** Standard input is a socket if systemd or a Node.js program provides it, and then /dev/stdin cannot be opened. */
export function readInputFile(path: string): Buffer {
  return readFileSync(path === '/dev/stdin' && fstatSync(0).isSocket() ? 0 : path);
}
