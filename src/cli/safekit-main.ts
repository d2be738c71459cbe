/** The program `safekit`, which bin/safekit starts. */
import { join } from 'node:path';
import { packageRoot } from '../system/version.ts';
import { errorLines, exitCodeOf, recordsOf } from './exit.ts';
import { safekit } from './safekit.ts';

try {
  const program = join(packageRoot, 'bin/holdfast');
  process.exitCode = await safekit(process.argv.slice(2), process.env, program);
} catch (error) {
  process.stderr.write(recordsOf(error).map(errorLines).join(''));
  process.exitCode = exitCodeOf(error);
}
