/** Reads the output of a program that may be killed in the middle of a line. */
import type { Readable } from 'node:stream';

/** Calls `onLine` for each line that has an end. `readline` would also report an unfinished last one. */
export function onWholeLines(input: Readable, onLine: (line: string) => void): void {
  let unfinished = '';
  input.setEncoding('utf8').on('data', (text: string) => {
    const lines = (unfinished + text).split('\n');
    unfinished = lines.pop() ?? '';
    for (const line of lines) onLine(line);
  });
}
