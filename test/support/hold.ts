/** Loaded with `--import`, it stops a test file at each failure, so that its lab can be examined. */
import { writeSync } from 'node:fs';
import { afterEach } from 'node:test';

afterEach((t) => {
  if (!('error' in t) || !(t.error instanceof Error)) return;
  writeSync(
    2,
    `"${t.name}" has failed: ${t.error.message}\nTo continue, run: kill -CONT ${process.pid}\n`,
  );
  process.kill(process.pid, 'SIGSTOP');
});
