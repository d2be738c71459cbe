/** Formats values for a terminal: tables, colours for states, and durations. */
import { styleText } from 'node:util';
import type { ModuleStatus, Readiness } from '../contract/agent.ts';

export { duration } from '../config/values.ts';

const stateColors: Readonly<Record<Readiness, 'red' | 'magenta' | 'green'>> = {
  NotReady: 'red',
  Transient: 'magenta',
  Ready: 'green',
};

/** A cell of a table. Its colour does not count towards its width. */
export type Cell = string | { readonly text: string; readonly readiness: Readiness };

function widthOf(cell: Cell): number {
  return (typeof cell === 'string' ? cell : cell.text).length;
}

function show(cell: Cell, color: boolean): string {
  if (typeof cell === 'string') return cell;
  // The caller has already decided whether its stream has colours; styleText must not check stdout
  // for that.
  const always = { validateStream: false };
  return color ? styleText(stateColors[cell.readiness], cell.text, always) : cell.text;
}

/**
 * Formats rows with aligned columns and an indent. Returns an empty string if there are no rows.
 */
export function table(
  head: readonly string[],
  rows: readonly (readonly Cell[])[],
  color: boolean,
  indent = '',
): string {
  if (rows.length === 0) return '';
  const all: readonly (readonly Cell[])[] = [head, ...rows];
  const widths = head.map((_, column) => Math.max(...all.map((row) => widthOf(row[column] ?? ''))));
  const line = (row: readonly Cell[]): string => {
    const cells = head.map((_, column) => {
      const cell = row[column] ?? '';
      return show(cell, color) + ' '.repeat((widths[column] ?? 0) - widthOf(cell));
    });
    return `${indent}${cells.join('  ').trimEnd()}\n`;
  };
  return all.map(line).join('');
}

/** Returns `UP (Ready)`, in red, magenta or green. */
export function stateCell(module: Pick<ModuleStatus, 'state' | 'readiness'>): Cell {
  return { text: `${module.state} (${module.readiness})`, readiness: module.readiness };
}

/**
 * Formats a module's state on one line, followed by the reasons that keep it there. Commands print
 * this when they are done.
 */
export function moduleLine(
  module: Pick<ModuleStatus, 'name' | 'state' | 'readiness' | 'why'>,
  color: boolean,
): string {
  const why = module.why.map((reason) => `  ${reason}\n`).join('');
  return `${module.name}  ${show(stateCell(module), color)}\n${why}`;
}

/** Formats a round-trip time: `85 us`, `1.2 ms`. */
export function microseconds(us: number): string {
  return us < 1000 ? `${Math.round(us)} us` : `${(us / 1000).toFixed(1)} ms`;
}

/** Formats the local date and time with milliseconds: `2026-03-04 05:06:07.089`. */
export function timestamp(wallMs: number): string {
  const at = new Date(wallMs);
  const two = (value: number): string => String(value).padStart(2, '0');
  const date = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  const time = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  return `${date} ${time}.${String(at.getMilliseconds()).padStart(3, '0')}`;
}

export function plural(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`;
}

/** Names the servers that have not received a change yet. */
export function pendingText(pending: readonly string[]): string {
  if (pending.length === 0) return '';
  return `${pending.join(', ')} did not answer, and will be informed later\n`;
}
