/**
 * Tests the results page in a real browser: all plots are drawn, there are no errors, and nothing
 * is wider than the screen.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type Browser, chromium, type Page } from 'playwright-core';
import { judgedCells } from '../../../bench/report/cells.ts';
import { renderPage } from '../../../bench/report/page.ts';
import { resultsText } from '../../../bench/report/targets.ts';
import { parseResults, type Result } from '../../../bench/suite/form.ts';
import { histogramOf } from '../../../bench/suite/histogram.ts';
import { medianOf, plain, randomOf } from '../../../bench/suite/statistics.ts';
import { packageRoot } from '../../../src/system/version.ts';

const random = randomOf(1);
const around = (value: number) =>
  Array.from({ length: 200 }, () => value * (0.8 + 0.4 * random() + 2 * random() ** 20));

/** A result with one plot of each kind, long names, and text that looks like markup. */
const result: Result = {
  form: 1,
  bench: 'mirror-failover',
  title: 'how long clients wait while the primary changes; 20 rounds each',
  started: '2026-01-01T00:00:00.000Z',
  seconds: 60,
  quick: true,
  facts: { machine: '2 x CPU', holdfast: '0.1.0', order: '</script><b>in turn</b>' },
  tables: [
    {
      title: 'longest wait of any client, ms',
      columns: ['p50', 'p95', 'max', 'x keepalived', 'two answer', 'quiet max'].map((name) => ({
        name,
        digits: 1,
        interval: true,
      })),
      rows: [{ name: 'power: Holdfast default', cells: around(1700).slice(0, 6).map(plain) }],
    },
  ],
  targets: [
    {
      id: 'mirror-power-default',
      what: 'default: power pulled, until all clients are answered, max, ms',
      figure: medianOf(around(1700)),
      digits: 1,
      relation: '<',
      limit: 1900,
    },
    {
      id: 'mirror-keepalived-default',
      what: 'default: power pulled, p50 / p50 of keepalived',
      figure: plain(1.6),
      digits: 2,
      relation: '<=',
      limit: 1,
    },
  ],
  plots: [
    {
      kind: 'distribution',
      title: 'Longest wait after a power pull',
      unit: 'ms',
      lines: ['Holdfast default', 'keepalived 330 ms'].map((name, at) => ({
        name,
        histogram: histogramOf(around(1700 - 600 * at)),
      })),
    },
    {
      kind: 'lines',
      title: 'Detection time against false suspicions',
      x: { label: 'ms to detect' },
      y: { label: 'false suspicions per year', log: true },
      marks: [
        { x: 200, name: 'timing="fast"' },
        { x: 1000, name: 'timing="default"' },
      ],
      lines: ['one network', 'two networks'].map((name, at) => ({
        name,
        points: Array.from({ length: 20 }, (_, x): [number, number | null] => [
          100 * (x + 1) + at,
          x === 7 ? null : 10 ** (6 - x * (1 + at / 3)),
        ]),
      })),
    },
    {
      kind: 'budget',
      title: 'Where the time of a failover goes',
      unit: 'ms',
      stages: ['detection', 'claim', 'grace', 'application', 'address'],
      bars: [
        { name: 'power: Holdfast default', values: [1000, 310, 320, 12, 5] },
        { name: 'power: Holdfast fast', values: [200, 70, 90, 12, 5] },
      ],
    },
  ],
};

/** Counts the plots whose canvas contains the colour of each of their lines. */
const drawnIn = (page: Page): Promise<readonly number[]> =>
  page.evaluate(`[...document.querySelectorAll('figure.plot')].map((figure) => {
    const canvas = figure.querySelector('canvas');
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    const seen = new Set();
    for (let at = 0; at < data.length; at += 4) {
      if (data[at + 3] === 255) seen.add(data.slice(at, at + 3).join());
    }
    const style = getComputedStyle(document.documentElement);
    const isSeen = (name) => {
      const hex = style.getPropertyValue(name).trim().slice(1);
      return seen.has([0, 2, 4].map((at) => parseInt(hex.slice(at, at + 2), 16)).join());
    };
    return ['--series-1', '--series-2'].filter(isSeen).length;
  })`);

describe('the page', () => {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-page-'));
  const file = join(folder, 'report.html');
  let browser: Browser;
  before(async () => {
    writeFileSync(file, renderPage([result]));
    // Chromium's sandbox does not work as root.
    const args = process.getuid?.() === 0 ? ['--no-sandbox'] : [];
    browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args });
  });
  after(async () => {
    await browser.close();
    rmSync(folder, { recursive: true });
  });

  for (const width of [1280, 390]) {
    for (const colorScheme of ['light', 'dark'] as const) {
      test(`${width} pixels wide, ${colorScheme}`, async () => {
        const page = await browser.newPage({ viewport: { width, height: 900 }, colorScheme });
        const faults: string[] = [];
        page.on('console', (message) => faults.push(message.text()));
        page.on('pageerror', (error) => faults.push(String(error)));
        page.on('request', (request) => {
          if (!/^(file|data):/.test(request.url())) faults.push(request.url());
        });
        await page.goto(pathToFileURL(file).href);
        assert.deepEqual(await drawnIn(page), [2, 2], 'both lines of both plots');
        await page.evaluate(
          `document.querySelectorAll('details').forEach((one) => (one.open = true))`,
        );
        assert.equal(await page.evaluate('document.documentElement.scrollWidth'), width);
        assert.deepEqual(faults, []);
        const picture = process.env['HOLDFAST_PICTURES'];
        if (picture !== undefined) {
          await page.screenshot({
            path: join(picture, `page-${width}-${colorScheme}.png`),
            fullPage: true,
          });
        }
        await page.close();
      });
    }
  }
});

describe('the top of the page', () => {
  const textOf = (html: string): string => html.replace(/<[^>]+>/g, ' ').replace(/\s+/g, ' ');

  test('answers in plain words, and names the targets that were missed', () => {
    const text = textOf(renderPage([result]));
    assert.match(text, /1\.7 s Longest wait of any client when the primary of a mirror/);
    assert.match(text, /1 of 2 targets of the design are missed mirror-failover : default: power/);
  });

  test('says what makes the figures doubtful', () => {
    const busy = { ...result.facts, load: '3.2 at the start, 9.3 at the end' };
    const text = textOf(renderPage([{ ...result, facts: busy }], ['filter']));
    assert.match(text, /These benchmarks failed and are not on this page: filter\./);
    assert.match(
      text,
      /busy when these benchmarks began, .*: mirror-failover \(load 3\.2 on 2 processors\)/,
    );
    assert.match(text, /Quick runs have few rounds/);
    const calm = { ...result.facts, load: '0.4 at the start, 9.3 at the end' };
    assert.doesNotMatch(textOf(renderPage([{ ...result, facts: calm }])), /was busy/);
  });
});

describe('the document of all numbers', () => {
  test('a missed target is called so, and what no run measured, too', () => {
    const text = resultsText([result], '');
    assert.match(text, /^\| default: power pulled, p50 .* 1\.60 \| <= 1 \| \*\*MISSED\*\* \|$/m);
    assert.match(text, /^\| beside keepalived .*\| \*\*MISSED\*\*: default: power pulled, p50 /m);
    assert.match(text, /^\| PostgreSQL, pgbench TPC-B \| .* \| not measured yet \|/m);
  });

  test('a figure in a table is judged there, and appears nowhere else', () => {
    const cells = [1500, 1600, 1712.3, 1.6].map(plain);
    const tables = result.tables.map((table) => ({
      ...table,
      rows: [{ name: 'power: Holdfast default', cells }],
    }));
    const targets = result.targets.map((target, at) => ({
      ...target,
      figure: plain([1712.3, 1.6][at] ?? null),
    }));
    const text = resultsText([{ ...result, tables, targets }], '');
    assert.match(text, /\| 1712\.3, met: < 1900 \| 1\.6, \*\*MISSED\*\*: <= 1 \|/);
    assert.equal(text.split('1712.3').length, 2);
  });

  test('finds the cells of all stored figures', () => {
    const file = join(packageRoot, 'docs/reference/performance.json');
    for (const stored of parseResults(readFileSync(file, 'utf8'))) {
      const judged = judgedCells(stored);
      // Whole numbers can be equal by chance.
      const exact = (value: number | null) => value !== null && !Number.isInteger(value);
      const wanted = new Set(stored.targets.map(({ figure }) => figure.value).filter(exact));
      const cells = stored.tables.flatMap(({ rows }) => rows.flatMap((row) => row.cells));
      for (const cell of cells) {
        if (typeof cell !== 'object' || cell === null || !wanted.has(cell.value)) continue;
        assert.ok(judged.has(cell), `${stored.bench}: ${cell.value} appears twice`);
      }
    }
  });
});
