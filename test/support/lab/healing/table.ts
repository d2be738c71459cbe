/** The table of healing times in docs/reference/monitors.md. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../../../../src/system/version.ts';
import type { Healing } from './measure.ts';
import { faults } from './rows.ts';

/** One measured cell of the table. */
export interface Cell {
  readonly fault: string;
  readonly service: string;
  readonly healing: Healing;
}

const page = join(packageRoot, 'docs/reference/monitors.md');
const begin =
  '<!-- Written by `UPDATE=1 npm test -- lab/healing`; change the source, not this table. -->';
const end = '<!-- The end of that table. -->';

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function tableText(cells: readonly Cell[]): string {
  const services = [...new Set(cells.map(({ service }) => service))];
  const rows = faults.map(({ name, reaction }) => {
    const own = cells.filter(({ fault }) => fault === name);
    const monitors = new Set(own.map(({ healing }) => `\`<${healing.monitor.split('.')[0]}>\``));
    const times = services.map((service) => cellText(own.find((cell) => cell.service === service)));
    return [name, [...monitors].join(', '), reaction, ...times];
  });
  const head = ['the service', 'noticed by', 'the service then', ...services];
  return [head, head.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n');
}

function cellText(cell: Cell | undefined): string {
  if (cell === undefined) return '';
  const { foundMs, healedMs } = cell.healing;
  return healedMs === null ? seconds(foundMs) : `${seconds(foundMs)}, ${seconds(healedMs)}`;
}

/** Replaces the table in the page, or appends it if the page has none yet. */
export function writeTable(cells: readonly Cell[]): void {
  const text = readFileSync(page, 'utf8');
  const from = text.indexOf(begin);
  const to = text.indexOf(end);
  const before = from < 0 ? `${text.trimEnd()}\n\n` : text.slice(0, from);
  const after = to < 0 ? '\n' : text.slice(to + end.length);
  writeFileSync(page, `${before}${begin}\n\n${tableText(cells)}\n\n${end}${after}`);
}
