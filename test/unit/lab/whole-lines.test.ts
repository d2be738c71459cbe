import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { onWholeLines } from '../../support/lab/whole-lines.ts';

test('a line that arrives in pieces counts once, and one that was cut off does not count', async () => {
  const output = Readable.from(['ok 1.1\nread 1', '.1\nok 1.2\n', 'read 1.1,1']);
  const lines: string[] = [];
  onWholeLines(output, (line) => lines.push(line));
  await once(output, 'end');
  assert.deepEqual(lines, ['ok 1.1', 'read 1.1', 'ok 1.2']);
});
