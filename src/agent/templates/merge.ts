/** Compares and merges texts line by line. One of the texts is always a file of a template, so the table stays small. */

/** Replaces the lines from `from` up to, but not including, `to`. */
interface Edit {
  readonly from: number;
  readonly to: number;
  readonly lines: readonly string[];
}

const contextLines = 3;

const linesOf = (text: string): readonly string[] => text.match(/[^\n]*\n|[^\n]+/g) ?? [];

/** Returns the edits that turn `a` into `b`, and leave their longest common subsequence alone. */
function editsOf(a: readonly string[], b: readonly string[]): readonly Edit[] {
  const width = b.length + 1;
  const table = new Uint16Array((a.length + 1) * width);
  const common = (i: number, j: number): number => table[i * width + j] ?? 0;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[i * width + j] =
        a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1));
    }
  }
  const edits: Edit[] = [];
  for (let i = 0, j = 0; i < a.length || j < b.length; i++, j++) {
    const [from, first] = [i, j];
    while (a[i] !== b[j]) {
      if (j === b.length || (i < a.length && common(i + 1, j) >= common(i, j + 1))) i++;
      else j++;
    }
    if (i > from || j > first) edits.push({ from, to: i, lines: b.slice(first, j) });
  }
  return edits;
}

/** Returns the difference in the format of `diff -u`, or an empty string if there is none. */
export function unifiedDiff(path: string, before: string, after: string): string {
  const lines = linesOf(before);
  const marked = (mark: string, part: readonly string[]): readonly string[] =>
    part.map(
      (line) => mark + (line.endsWith('\n') ? line : `${line}\n\\ No newline at end of file\n`),
    );
  const edits = editsOf(lines, linesOf(after));
  let text = '';
  let hunk: string[] = [];
  let [start, at, shift] = [0, 0, 0];
  for (const [index, edit] of edits.entries()) {
    if (hunk.length === 0) start = at = Math.max(0, edit.from - contextLines);
    hunk = hunk.concat(
      marked(' ', lines.slice(at, edit.from)),
      marked('-', lines.slice(edit.from, edit.to)),
      marked('+', edit.lines),
    );
    at = edit.to;
    if ((edits[index + 1]?.from ?? Infinity) - at <= 2 * contextLines) continue;
    hunk.push(...marked(' ', lines.slice(at, at + contextLines)));
    const old = hunk.filter((line) => !line.startsWith('+')).length;
    const fresh = hunk.filter((line) => !line.startsWith('-')).length;
    text += `@@ -${range(start, old)} +${range(start + shift, fresh)} @@\n${hunk.join('')}`;
    shift += fresh - old;
    hunk = [];
  }
  return text === '' ? '' : `--- installed/${path}\n+++ new/${path}\n${text}`;
}

const range = (start: number, count: number): string =>
  `${count === 0 ? start : start + 1},${count}`;

/** Applies the changes of both sides to their base. Returns null if they change the same or adjacent lines. */
export function mergeLines(base: string, ours: string, theirs: string): string | null {
  const lines = linesOf(base);
  const own = editsOf(lines, linesOf(ours));
  // What the user has appended stays at the end, whatever happens above it.
  const appended = own.find(({ from }) => from === lines.length);
  const edits = [...editsOf(lines, linesOf(theirs)), ...own].sort((a, b) => a.from - b.from);
  let text = '';
  let last: Edit | null = null;
  for (const edit of edits) {
    if (JSON.stringify(edit) === JSON.stringify(last)) continue;
    if (last !== null && edit.from <= last.to && edit !== appended) return null;
    text += lines.slice(last?.to ?? 0, edit.from).join('') + edit.lines.join('');
    last = edit;
  }
  return text + lines.slice(last?.to ?? 0).join('');
}

/** Returns the number of words that only one of two texts contains. */
export function distance(a: string, b: string): number {
  const [ours, theirs] = [new Set(a.split(/[\s<>]+/)), new Set(b.split(/[\s<>]+/))];
  return ours.size + theirs.size - 2 * [...ours].filter((word) => theirs.has(word)).length;
}
