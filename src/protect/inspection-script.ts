/** Writes bin/inspect of a module, with which each inspection repeats what the presets have checked and found at first. */
import { quoted } from './commands.ts';
import type { Application } from './discover.ts';
import type { Preset } from './presets/preset.ts';

function linesOf({ prerequisites = [], accounts, directories = [] }: Preset): string[] {
  const searches = directories.flatMap((one) => (typeof one === 'string' ? [] : one.printedBy));
  return [
    ...prerequisites.map(
      ({ check, problem, remedy }) =>
        `( ${check} ) >/dev/null 2>&1 || echo "$word" ${quoted(`${problem} ${remedy}`)}`,
    ),
    ...(accounts === undefined
      ? []
      : [
          `echo "alike the numbers of the application's users:" $( ( ${accounts} ) | sort | while read -r name; do echo "$name=$(id -u -- "$name" 2>/dev/null || echo none)"; done)`,
        ]),
    ...searches.map(
      (command) =>
        `[ "$word" = missing ] || ( ${command} ) | while read -r dir; do case $dir in /*) [ -d "$dir" ] && echo "data $(readlink -e "$dir")" ;; esac; done`,
    ),
  ];
}

/** Returns no line if there is nothing to check. */
export function inspectionScript({ presets, directories }: Application): string[] {
  const lines = presets.flatMap(linesOf);
  if (lines.length === 0) return [];
  const given = directories.filter(({ source }) => source === '--dir').map(({ path }) => path);
  return [
    `DIRS=${quoted(given.join('\n'))}`,
    '[ "$HOLDFAST_STATE" = SECOND ] && word=missing || word=risk',
    ...lines,
    'exit 0',
  ];
}
