/**
 * Stores the figures of the last 7 days, so that they survive a restart: one file for each day, `figures-DAY.log`, with
 * lines of the form `<crc32 of the JSON, 8 hex digits> <JSON>`. Nothing waits for the disk, and a damaged line costs
 * only its own 5 minutes.
 */
import { appendFile, mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import * as z from 'zod';
import type { Summary } from './time-series.ts';

const slotsPerDay = 288;
/** The present day and the 7 before it. */
const daysMax = 8;
const fileSyntax = /^figures-(\d+)\.log$/;
/** Other work of the agent has its turn after this many lines. */
const linesAtOnce = 20;

const summarySchema: z.ZodType<Summary> = z.object({
  slot: z.int().min(0),
  values: z.record(z.string(), z.record(z.string(), z.number())),
});

const checksum = (json: string): string => crc32(json).toString(16).padStart(8, '0');
const dayOf = (slot: number): number => Math.floor(slot / slotsPerDay);

export class FiguresFile {
  readonly #folder: string;
  #day = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Passes on what is stored, oldest first. What cannot be read is left out. */
  async load(slotNow: number, each: (summary: Summary) => void): Promise<void> {
    for (const day of await this.#days()) {
      if (day > dayOf(slotNow) || day <= dayOf(slotNow) - daysMax) continue;
      // oxlint-disable-next-line no-await-in-loop
      const text = await readFile(this.#path(day), 'utf8').catch(() => '');
      for (const [index, line] of text.split('\n').entries()) {
        const summary = parse(line);
        if (summary !== null && summary.slot < slotNow) each(summary);
        // oxlint-disable-next-line no-await-in-loop
        if (index % linesAtOnce === 0) await turn();
      }
    }
  }

  /** If this fails, the 5 minutes are missing after a restart. */
  async append(summary: Summary): Promise<void> {
    const json = JSON.stringify(summary);
    const day = dayOf(summary.slot);
    try {
      if (day !== this.#day) await this.#begin(day);
      // The line break comes first, so that a line that was cut off does not damage this one.
      await appendFile(this.#path(day), `\n${checksum(json)} ${json}`, { mode: 0o640 });
    } catch {
      // The disk may be full. The journal raises an alert for that.
    }
  }

  async #begin(day: number): Promise<void> {
    await mkdir(this.#folder, { recursive: true, mode: 0o750 });
    for (const old of await this.#days()) {
      // Files of the future stay, because the clock may be behind now.
      // oxlint-disable-next-line no-await-in-loop
      if (old <= day - daysMax) await rm(this.#path(old), { force: true });
    }
    this.#day = day;
  }

  async #days(): Promise<readonly number[]> {
    const names = await readdir(this.#folder).catch(() => []);
    const days = names.flatMap((name) => fileSyntax.exec(name)?.[1] ?? []).map(Number);
    return days.toSorted((a, b) => a - b);
  }

  #path(day: number): string {
    return join(this.#folder, `figures-${day}.log`);
  }
}

function parse(line: string): Summary | null {
  const json = line.slice(9);
  if (line[8] !== ' ' || line.slice(0, 8) !== checksum(json)) return null;
  try {
    return summarySchema.parse(JSON.parse(json));
  } catch {
    // An error here would end the agent, for figures.
    return null;
  }
}
