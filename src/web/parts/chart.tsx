/** One figure of all servers over time. uPlot draws it; the legend, the cursor and the table are ours. */
import { effect, type Signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { type Figure, type Figures, shownValue, type Values } from '../lib/figures.ts';
import { exact } from '../lib/text.ts';
import { Table } from './table.tsx';

/** A moment at which the module changed its state. */
export interface Change {
  readonly node: string;
  readonly wallMs: number;
  readonly text: string;
}

/** Lines differ in their dashes, too, so that they can be told apart without seeing colours. */
const colours = ['--accent', '--moving', '--warn', '--good', '--muted'] as const;
const dashes: readonly (readonly number[])[] = [[], [7, 3], [2, 3], [10, 3, 2, 3]];
const height = 190;
const axisSize = 74;
const daySeconds = 24 * 3600;
const binary = Array.from({ length: 50 }, (_, at) => 2 ** at);
const whole = Array.from({ length: 10 }, (_, at) => [1, 2, 5].map((one) => one * 10 ** at)).flat();

const ofStyle = (name: string): string =>
  getComputedStyle(document.documentElement).getPropertyValue(name).trim();

export function lineOf(at: number): { readonly colour: string; readonly dash: readonly number[] } {
  return {
    colour: colours[at % colours.length] ?? '--muted',
    dash: dashes[at % dashes.length] ?? [],
  };
}

interface ChartProps {
  readonly figure: Figure;
  readonly data: Figures;
  readonly nodes: readonly string[];
  readonly changes: readonly Change[];
  /** The time under the cursor of all charts, as its index. Null if there is none. */
  readonly cursor: Signal<number | null>;
}

const alignedOf = ({ figure, data, nodes }: ChartProps): uPlot.AlignedData => [
  data.times.map((ms) => ms / 1000),
  ...nodes.map((node) => [...(figure.values.get(node) ?? data.times.map(() => null))]),
];

export function Chart(props: ChartProps) {
  const { figure, data, nodes, changes, cursor } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const latest = useRef(props);
  latest.current = props;
  const all = nodes.join();
  useEffect(() => {
    const { current } = box;
    if (current === null) return undefined;
    const own = new uPlot(
      optionsOf(latest, current.clientWidth),
      alignedOf(latest.current),
      current,
    );
    plot.current = own;
    const sizes = new ResizeObserver(() => own.setSize({ width: current.clientWidth, height }));
    sizes.observe(current);
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    const redraw = (): void => own.redraw(false);
    scheme.addEventListener('change', redraw);
    const unfollow = effect(() => {
      const at = cursor.value;
      if (at === (own.cursor.idx ?? null)) return;
      const seconds = at === null ? undefined : own.data[0][at];
      const left = seconds === undefined ? -10 : own.valToPos(seconds, 'x');
      own.setCursor({ left, top: seconds === undefined ? -10 : 1 }, false);
    });
    return () => {
      unfollow();
      scheme.removeEventListener('change', redraw);
      sizes.disconnect();
      own.destroy();
      plot.current = null;
    };
  }, [all, cursor]);
  useEffect(() => plot.current?.setData(alignedOf(latest.current)), [data, changes]);
  const last = data.times.length - 1;
  const at = Math.min(cursor.value ?? last, last);
  const valueOf = (node: string): string => {
    const values = figure.values.get(node) ?? [];
    return shownValue(cursor.value === null ? newestOf(values) : (values[at] ?? null), figure.unit);
  };
  const time = exact(data.times[at] ?? 0).slice(0, 19);
  return (
    <figure class="chart">
      <figcaption>
        <h3>{figure.title}</h3>
        <ul>
          {nodes.map((node, index) => (
            <li key={node}>
              <Swatch at={index} /> {node} <b>{valueOf(node)}</b>
            </li>
          ))}
        </ul>
      </figcaption>
      <div
        ref={box}
        class="plot"
        role="slider"
        tabIndex={0}
        aria-label={`${figure.title}, over time`}
        aria-valuemin={0}
        aria-valuemax={last}
        aria-valuenow={at}
        aria-valuetext={`${time}: ${nodes.map((node) => `${node} ${valueOf(node)}`).join(', ')}`}
        onBlur={() => {
          cursor.value = null;
        }}
        onKeyDown={(event) => {
          const next = movedBy(event.key, at, last);
          if (next === undefined) return;
          event.preventDefault();
          cursor.value = next;
        }}
      />
      <AsTable {...props} />
    </figure>
  );
}

/** The newest of all values may not be there yet. */
const newestOf = (values: Values): number | null => values.at(-1) ?? values.at(-2) ?? null;

function movedBy(key: string, at: number, last: number): number | null | undefined {
  const steps: Readonly<Record<string, number>> = {
    ArrowLeft: at - 1,
    ArrowRight: at + 1,
    PageUp: at - 12,
    PageDown: at + 12,
    Home: 0,
    End: last,
  };
  if (key === 'Escape') return null;
  const next = steps[key];
  return next === undefined ? undefined : Math.min(Math.max(next, 0), last);
}

export function Swatch({ at }: { readonly at: number }) {
  const { colour, dash } = lineOf(at);
  return (
    <svg class={`swatch ${colour.slice(2)}`} viewBox="0 0 24 4" aria-hidden="true">
      <path d="M0 2h24" stroke-dasharray={dash.join(' ')} />
    </svg>
  );
}

function optionsOf(latest: { readonly current: ChartProps }, width: number): uPlot.Options {
  const { figure, data, nodes, cursor } = latest.current;
  const { unit } = figure;
  const isBytes = unit.startsWith('bytes');
  // Nobody has half a restart, or half a byte.
  const least = isBytes ? 1024 : unit === '' ? 4 : 0;
  const isLong = data.stepMs > 60_000;
  const clock = new Intl.DateTimeFormat(
    undefined,
    isLong ? { day: 'numeric', month: 'short' } : { hour: 'numeric', minute: 'numeric' },
  );
  const common = { stroke: () => ofStyle('--muted'), ticks: { show: false } };
  const grid = { stroke: () => ofStyle('--line'), width: 1 };
  return {
    width,
    height,
    padding: [12, 28, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_, _min, max) => [0, Math.max(max * 1.1, least) || 1] } },
    axes: [
      {
        ...common,
        grid: { show: false },
        size: 32,
        values: (_, ticks) => ticks.map((tick) => clock.format(tick * 1000)),
        ...(isLong ? { incrs: [daySeconds] } : {}),
      },
      {
        ...common,
        grid,
        size: axisSize,
        values: (_, ticks) => ticks.map((tick) => shownValue(tick, unit)),
        ...(isBytes ? { incrs: binary } : unit === '' ? { incrs: whole } : {}),
      },
    ],
    series: [
      {},
      ...nodes.map((node, index) => {
        const { colour, dash } = lineOf(index);
        return {
          label: node,
          stroke: () => ofStyle(colour),
          dash: [...dash],
          width: 1.6,
          spanGaps: false,
        };
      }),
    ],
    hooks: {
      setCursor: [
        (own) => {
          cursor.value = own.cursor.idx ?? null;
        },
      ],
      drawClear: [(own) => drawChanges(own, latest.current)],
    },
  };
}

/** A line for each change of state, below the figures. */
function drawChanges(plot: uPlot, { changes }: ChartProps): void {
  const { ctx, bbox, scales } = plot;
  const { min = 0, max = 0 } = scales['x'] ?? {};
  ctx.save();
  ctx.strokeStyle = ofStyle('--bad');
  ctx.fillStyle = ofStyle('--bad');
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([]);
  for (const { wallMs } of changes) {
    const seconds = wallMs / 1000;
    if (seconds < (min ?? 0) || seconds > (max ?? 0)) continue;
    const x = Math.round(plot.valToPos(seconds, 'x', true));
    const size = 4 * devicePixelRatio;
    ctx.globalAlpha = 0.45;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    ctx.globalAlpha = 1;
    ctx.beginPath();
    ctx.moveTo(x - size, bbox.top);
    ctx.lineTo(x + size, bbox.top);
    ctx.lineTo(x, bbox.top + 1.6 * size);
    ctx.fill();
  }
  ctx.restore();
}

/** Enough rows to see the course, and few enough to be read aloud. */
const mostRows = 60;

function AsTable({ figure, data, nodes }: ChartProps) {
  const [isOpen, setIsOpen] = useState(false);
  const every = Math.ceil(data.times.length / mostRows);
  const rows = data.times
    .map((ms, at) => ({ ms, at }))
    .filter(({ at }) => (data.times.length - 1 - at) % every === 0)
    .toReversed();
  return (
    <details onToggle={(event) => setIsOpen(event.currentTarget.open)}>
      <summary>Show as a table</summary>
      {isOpen && (
        <Table label={`${figure.title} as a table`}>
          <caption>{figure.title}, newest first</caption>
          <thead>
            <tr>
              <th scope="col">Time</th>
              {nodes.map((node) => (
                <th scope="col" class="number" key={node}>
                  {node}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map(({ ms, at }) => (
              <tr key={ms}>
                <th scope="row">{exact(ms).slice(0, 19)}</th>
                {nodes.map((node) => (
                  <td key={node} class="number">
                    {shownValue(figure.values.get(node)?.[at] ?? null, figure.unit)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </Table>
      )}
    </details>
  );
}
