/** The difference between two texts, line by line. */

export interface DiffLine {
  readonly kind: 'same' | 'removed' | 'added';
  readonly text: string;
  /** The numbers of the line, from 1; null if a text does not have it. */
  readonly before: number | null;
  readonly after: number | null;
}

/** Above this number of pairs of lines, everything between the first and the last change counts as changed. */
const mostPairs = 4_000_000;

export function diffLines(before: string, after: string): readonly DiffLine[] {
  const a = linesOf(before);
  const b = linesOf(after);
  let head = 0;
  while (head < a.length && head < b.length && a[head] === b[head]) head += 1;
  let tail = 0;
  while (tail < Math.min(a.length, b.length) - head && a.at(-1 - tail) === b.at(-1 - tail)) {
    tail += 1;
  }
  const result: DiffLine[] = [];
  let i = 0;
  let j = 0;
  const same = (count: number): void => {
    for (let k = 0; k < count; k++, i++, j++) {
      result.push({ kind: 'same', text: a[i] ?? '', before: i + 1, after: j + 1 });
    }
  };
  const removed = (): void => {
    result.push({ kind: 'removed', text: a[i] ?? '', before: i + 1, after: null });
    i += 1;
  };
  const added = (): void => {
    result.push({ kind: 'added', text: b[j] ?? '', before: null, after: j + 1 });
    j += 1;
  };
  same(head);
  const longest = commonLengths(a.slice(head, a.length - tail), b.slice(head, b.length - tail));
  const endA = a.length - tail;
  const endB = b.length - tail;
  while (i < endA || j < endB) {
    if (i < endA && j < endB && a[i] === b[j] && longest !== null) same(1);
    else if (i < endA && (j === endB || lengthAt(longest, i + 1, j) >= lengthAt(longest, i, j + 1)))
      removed();
    else added();
  }
  same(tail);
  return result;

  function lengthAt(table: typeof longest, row: number, column: number): number {
    return table?.[row - head]?.[column - head] ?? 0;
  }
}

const linesOf = (text: string): readonly string[] => text.split(/\r?\n/);

/** Returns the length of the longest common sequence of the rest of both lists, for each pair of positions. */
function commonLengths(a: readonly string[], b: readonly string[]): readonly Uint32Array[] | null {
  if (a.length * b.length > mostPairs) return null;
  const rows = Array.from({ length: a.length + 1 }, () => new Uint32Array(b.length + 1));
  for (let i = a.length - 1; i >= 0; i--) {
    const row = rows[i] as Uint32Array;
    const next = rows[i + 1] as Uint32Array;
    for (let j = b.length - 1; j >= 0; j--) {
      row[j] = a[i] === b[j] ? (next[j + 1] ?? 0) + 1 : Math.max(next[j] ?? 0, row[j + 1] ?? 0);
    }
  }
  return rows;
}

/** The changes with some lines around each; null stands for lines that are left out. */
export function withContext(lines: readonly DiffLine[], around = 2): readonly (DiffLine | null)[] {
  const near = new Set<number>();
  lines.forEach(({ kind }, at) => {
    if (kind === 'same') return;
    for (let k = at - around; k <= at + around; k++) near.add(k);
  });
  return lines.flatMap((line, at): (DiffLine | null)[] => {
    if (near.has(at)) return [line];
    return near.has(at - 1) || at === 0 ? [null] : [];
  });
}
