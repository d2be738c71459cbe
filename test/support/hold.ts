/** Loaded with `--import`, it stops a test file at each failure and before each lab is removed, so that the lab can be examined. */
import { writeSync } from 'node:fs';
import { afterEach } from 'node:test';
import { Lab } from '../../src/lab/lab.ts';

function hold(why: string): void {
  writeSync(2, `${why}\nTo continue, run: kill -CONT ${process.pid}\n`);
  process.kill(process.pid, 'SIGSTOP');
}

afterEach((t) => {
  if ('error' in t && t.error instanceof Error) hold(`"${t.name}" has failed: ${t.error.message}`);
});

// The hook above misses a failed setup, and comes too late for a test that removes its own lab.
const down = Reflect.get(Lab.prototype, 'down');
Lab.prototype.down = function (this: Lab) {
  hold(`The lab ${this.name} is about to be removed.`);
  return down.call(this);
};
