/** The program that runs in the place of the agent and the command if Node.js is too old even to load them. */
import { HoldfastError } from '../errors.ts';

const values = { node: process.execPath, running: process.versions.node };
const error = new HoldfastError('HF-SETUP-005', values);
process.stderr.write(`${error.line()}\nhint: ${error.hint}\n`);
process.exitCode = error.exit;
