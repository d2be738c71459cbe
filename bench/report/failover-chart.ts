/** Draws docs/reference/failover.svg: how long clients wait after a power failure. */
import type { Result } from '../suite/form.ts';

/** For each group of bars: its benchmark, its heading, and the labels of the stored rows. */
const groups: readonly (readonly [string, string, Readonly<Record<string, string>>])[] = [
  [
    'farm-failover',
    'Farm, as shipped',
    { 'Holdfast 50 ms x 4': 'Holdfast', 'keepalived 70 ms': 'keepalived' },
  ],
  [
    'float-failover',
    'Floating address, with shortened heartbeats',
    { 'Holdfast 32 ms x 4': 'Holdfast', 'keepalived 50 ms': 'keepalived' },
  ],
  [
    'mirror-failover',
    'Mirror, as shipped',
    {
      'power: Holdfast default': 'Holdfast',
      'power: keepalived 350 ms': 'keepalived',
      'power: pacemaker, token 750 ms': 'Pacemaker',
      'power: ucarp 1000 ms': 'ucarp',
    },
  ],
  [
    'mirror-failover',
    'Mirror, with the profile “fast” and shortened heartbeats',
    {
      'power: Holdfast fast': 'Holdfast',
      'power: keepalived 70 ms': 'keepalived',
      'power: pacemaker, token 150 ms': 'Pacemaker',
    },
  ],
];

interface Bar {
  readonly label: string;
  readonly medianMs: number;
  readonly worstMs: number;
}

const title = 'How long clients wait when a server loses its power';
const [width, left, right, top, rowHeight] = [760, 110, 590, 60, 22];
const tickMs = 500;

function barsOf(result: Result | undefined, labels: Readonly<Record<string, string>>): Bar[] {
  const table = result?.tables.find((one) => one.title.startsWith('longest wait'));
  return Object.entries(labels).flatMap(([row, label]) => {
    const cells = table?.rows.find(({ name }) => name === row)?.cells;
    const [medianMs, worstMs] = ['p50', 'max'].map((column) => {
      const cell = cells?.[table?.columns.findIndex(({ name }) => name === column) ?? -1];
      return typeof cell === 'object' ? (cell?.value ?? undefined) : undefined;
    });
    return medianMs === undefined || worstMs === undefined ? [] : [{ label, medianMs, worstMs }];
  });
}

const text = (x: number, y: number, content: string, attributes = ''): string =>
  `<text x="${x}" y="${y}"${attributes}>${content}</text>`;
const bold = ' font-weight="bold"';

const figures = (y: number, ...cells: string[]): string[] =>
  cells.map((cell, at) => text(right + 78 + 76 * at, y, cell, ' text-anchor="end"'));

export function failoverChart(results: readonly Result[], note: string): string {
  const shown = groups.map(([name, heading, labels]) => {
    const result = results.find(({ bench }) => bench === name);
    return { heading, bars: barsOf(result, labels) };
  });
  const longestMs = Math.max(1, ...shown.flatMap(({ bars }) => bars.map((bar) => bar.worstMs)));
  const ticks = Array.from({ length: Math.ceil(longestMs / tickMs) + 1 }, (_, at) => at * tickMs);
  const xOf = (ms: number) => Math.round(left + ((right - left) * ms) / Math.max(...ticks));
  const parts: string[] = [];
  let y = top - 10;
  for (const { heading, bars } of shown) {
    y += rowHeight + 8;
    const lines = ticks.map((ms) => `M${xOf(ms)} ${y + 6}v${bars.length * rowHeight}`);
    parts.push(text(16, y, heading, bold), `<path d="${lines.join('')}" stroke="#dde1e6"/>`);
    for (const { label, medianMs, worstMs } of bars) {
      y += rowHeight;
      const colour = label === 'Holdfast' ? '#1668c7' : '#9aa3ad';
      parts.push(
        text(16, y, label),
        `<rect x="${left}" y="${y - 12}" width="${xOf(medianMs) - left}" height="14" fill="${colour}"/>`,
        `<path d="M${xOf(medianMs)} ${y - 5}H${xOf(worstMs)}m0 -4v8" stroke="#1f2328"/>`,
        ...figures(y, `${medianMs.toFixed(0)} ms`, `${worstMs.toFixed(0)} ms`),
      );
    }
  }
  const height = y + 40;
  return [
    note,
    `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}"`,
    '  role="img" font-family="sans-serif" font-size="13" fill="#1f2328">',
    `<title>${title}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    text(16, 28, title, `${bold} font-size="16"`),
    text(16, 48, 'A bar shows the median, and its line ends at the worst round.'),
    ...figures(top + 20, 'median', 'worst'),
    ...parts,
    ...ticks.map((ms) => text(xOf(ms), y + 24, `${ms / 1000} s`, ' text-anchor="middle"')),
    '</svg>\n',
  ].join('\n');
}
