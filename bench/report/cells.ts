/**
 * Finds the table cell that shows the figure of a target. The target is then judged in this cell,
 * so that its figure appears only once.
 */
import type { Figure, Result, Target } from '../suite/form.ts';

/** For the ids of targets: how the name of the row begins, and the name of the column. */
const places: readonly (readonly [id: RegExp, row: string, column: string])[] = [
  [/^daily-copies$/, 'copies', 'fsync'],
  [/^dead-port-(.+)$/, '$1', 'mirror'],
  [/^detection-false$/, 'heartbeats of 50 ms', 'slost_count 4'],
  [/^detection-proposal$/, 'slost_count', 'false suspicions'],
  [/^detection-short$/, 'slost_count 2', 'false suspicions'],
  [/^farm-keepalived-ask-(.+)$/, 'Holdfast $1 ms, ask', 'x keepalived'],
  [/^farm-keepalived-(?:short|lease)$/, 'Holdfast 10 ms', 'x keepalived'],
  [/^farm-keepalived-(.+)$/, 'Holdfast $1 ms', 'x keepalived'],
  [/^farm-messages-(.+)$/, '$1 nodes', 'for each pair'],
  [/^farm-power$/, 'Holdfast 50 ms', 'max'],
  [/^farm-scale-served$/, 'every processor busy', 'clients wait max'],
  [/^farm-scale-view$/, 'every processor busy', 'one view max'],
  [/^filter-bare$/, 'foreign, XDP native', 'x bare'],
  [/^float-keepalived-.+$/, 'Holdfast', 'x keepalived'],
  [/^mirror-keepalived-(.+)$/, 'power: Holdfast $1', 'x keepalived'],
  [/^mirror-power-p50-(.+)$/, 'power: Holdfast $1', 'p50'],
  [/^mirror-power-(.+)$/, 'power: Holdfast $1', 'max'],
  [/^observe-cost-(.+)$/, '$1', 'cost %'],
  [/^probe-cost$/, '', 'probes'],
  [/^requests-cpu-alone-\w+-(.+)$/, 'Holdfast, $1', 'x alone'],
  [/^requests-p99-alone-\w+-(.+)$/, 'Holdfast, $1', 'p99 x alone'],
  [/^rest-processor$/, '', '% of a core'],
  [/^rest-tasks$/, '', 'new tasks a second'],
  [/^rest-memory$/, '', 'MiB'],
  [/^resync-loaded-(.+)$/, '$1 %', 'of idle'],
  [/^resync-speed-(.+)$/, '$1 %', 'of limit'],
  [/^resync-writer-(.+)$/, '$1 %', 'writer keeps'],
  [/^resync-read-(.+)$/, '$1 %', 'read x'],
  [/^resync-sent-(.+)$/, '$1 %', 'sent x'],
  [/^resync-written-(.+)$/, '$1 %', 'written x'],
  [/^routed-wait-(.+)$/, '$1', 'max'],
  [/^steady-verdict-cost$/, '', '% of a core'],
  [/^write-pgbench-.+$/, 'fsync', 'x bare'],
];

const isSame = (one: Figure, other: Figure) =>
  one.value === other.value && one.low === other.low && one.high === other.high;

function cellOf({ id, figure }: Target, { tables }: Result): Figure | undefined {
  const place = places.find(([pattern]) => pattern.test(id));
  if (place === undefined) return undefined;
  const [pattern, row, column] = place;
  const begin = id.replace(pattern, row);
  return tables
    .flatMap(({ columns, rows }) => {
      const at = columns.findIndex(({ name }) => name === column);
      return rows.filter(({ name }) => name.startsWith(begin)).map(({ cells }) => cells[at]);
    })
    .filter((cell) => typeof cell === 'object' && cell !== null)
    .find((cell) => isSame(cell, figure));
}

/** Returns the targets whose figures are in the tables of the result, each with its cell. */
export function judgedCells(result: Result): ReadonlyMap<unknown, Target> {
  return new Map(
    result.targets.flatMap((target) => {
      const cell = cellOf(target, result);
      return cell === undefined ? [] : [[cell, target] as const];
    }),
  );
}
