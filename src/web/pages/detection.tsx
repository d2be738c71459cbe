/** How fast a dead server is noticed, what a shorter timeout would cost, and the way to change it. */
import { useEffect, useMemo, useState } from 'preact/hooks';
import { withLostCount } from '../../config/retime.ts';
import {
  type Expected,
  lostCountMin,
  perYear,
  type Silences,
  sumOf,
} from '../../core/peers/false-suspicions.ts';
import { adviceOf } from '../../agent/heartbeats/timeout-advice.ts';
import type { DetectionStatus } from '../../contract/agent.ts';
import { call, on, send } from '../lib/api.ts';
import { allServers } from '../lib/live.ts';
import { may } from '../lib/session.ts';
import { duration, list } from '../lib/text.ts';
import { ErrorNotice, Notice } from '../parts/notice.tsx';
import { Table } from '../parts/table.tsx';
import '../styles/lists.css';
import '../styles/detection.css';

/** False suspicions per year that most administrators accept. */
const yearlyMax = 1;
const mostIntervals = 20;

/** Returns a frequency as people say it, such as "once in 30 years" or "3 times a year". */
export function often(yearly: number): string {
  if (!Number.isFinite(yearly)) return 'unknown';
  if (yearly < 1 / 1000) return 'less than once in 1,000 years';
  if (yearly < 0.75) return `once in ${Math.round(1 / yearly)} years`;
  if (yearly < 1.5) return 'once a year';
  if (yearly < 400) return `${Math.round(yearly)} times a year`;
  const daily = yearly / 365.25;
  return daily < 48
    ? `${Math.round(daily)} times a day`
    : `${Math.round(daily / 24)} times an hour`;
}

async function measurements(): Promise<readonly DetectionStatus[]> {
  const servers = allServers().filter(({ error }) => error === null);
  const answers = await Promise.allSettled(
    servers.map(({ node }) => call<DetectionStatus>(on(node, '/detection'))),
  );
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
}

export function Detection() {
  const [nodes, setNodes] = useState<readonly DetectionStatus[] | null>(null);
  const [error, setError] = useState<unknown>(null);
  const load = (): Promise<void> => measurements().then(setNodes, setError);
  useEffect(() => void load(), []);
  const pairs = nodes?.flatMap(({ peers }) => peers) ?? [];
  return (
    <>
      <h1 tabIndex={-1}>Detection</h1>
      <p class="muted lead">
        A server that stays silent for longer than the timeout counts as dead, and the others take
        over. A short timeout spares clients from waiting. One that is too short takes servers for
        dead that are only late.
      </p>
      {error !== null && <ErrorNotice error={error} />}
      {nodes !== null && pairs.length === 0 && (
        <p>There is no other server whose heartbeats could be measured.</p>
      )}
      {nodes !== null && pairs.length > 0 && <Tuner nodes={nodes} onApplied={() => void load()} />}
      {nodes !== null && pairs.length > 0 && <Networks nodes={nodes} />}
    </>
  );
}

interface Point {
  readonly intervals: number;
  readonly ms: number;
  readonly yearly: Expected;
}

function Tuner({
  nodes,
  onApplied,
}: {
  readonly nodes: readonly DetectionStatus[];
  readonly onApplied: () => void;
}) {
  const { advice, points } = useMemo(() => {
    const peers = nodes.flatMap((node) => node.peers);
    const together: Silences = sumOf(peers.map(({ silences }) => silences));
    const found = adviceOf(nodes, yearlyMax);
    const most = Math.max(mostIntervals, found.lostCount + 2, (found.proposed ?? 0) + 2);
    const counts = Array.from({ length: most - lostCountMin + 1 }, (_, at) => lostCountMin + at);
    return {
      advice: found,
      points: counts.map(
        (intervals): Point => ({
          intervals,
          ms: intervals * found.heartbeatMs,
          yearly: perYear(together, found.heartbeatMs, intervals, peers.length),
        }),
      ),
    };
  }, [nodes]);
  const { lostCount, proposed, watchedMs } = advice;
  const [chosen, setChosen] = useState(lostCount);
  const at = (count: number): Point | undefined =>
    points.find(({ intervals }) => intervals === count);
  const current = at(lostCount);
  const next = at(chosen) ?? current;
  return (
    <section aria-labelledby="timeout">
      <h2 id="timeout">
        Now: {duration(current?.ms ?? 0)}, with a false alarm{' '}
        {often(current?.yearly.value ?? Number.NaN)}
      </h2>
      <p>
        {proposed === null
          ? 'No timeout is long enough here. Repair the network, or add a second one.'
          : proposed === lostCount
            ? 'This fits what was measured.'
            : `Proposed: ${duration(proposed * advice.heartbeatMs)}.`}{' '}
        <span class="muted">
          Measured for {duration(watchedMs)}; a longer time makes the forecast more exact.
        </span>
      </p>
      <Curve
        points={points}
        marks={[
          ['now', lostCount],
          ['chosen', chosen],
        ]}
      />
      <label class="field slider">
        <span>
          {next === undefined
            ? ''
            : `${duration(next.ms)} (slost_count ${next.intervals}): a false alarm ${often(next.yearly.value)}, at worst ${often(next.yearly.high)}`}
        </span>
        <input
          type="range"
          min={lostCountMin}
          max={points.at(-1)?.intervals ?? mostIntervals}
          value={chosen}
          onInput={(event) => setChosen(Number(event.currentTarget.value))}
        />
      </label>
      <div class="buttons">
        {may('admin') && (
          <Apply
            key={lostCount}
            count={chosen}
            isSame={chosen === lostCount}
            onApplied={onApplied}
          />
        )}
        {proposed !== null && proposed !== chosen && (
          <button type="button" onClick={() => setChosen(proposed)}>
            Choose the proposed one
          </button>
        )}
      </div>
    </section>
  );
}

function Apply({
  count,
  isSame,
  onApplied,
}: {
  readonly count: number;
  readonly isSame: boolean;
  readonly onApplied: () => void;
}) {
  const [error, setError] = useState<unknown>(null);
  const [isBusy, setBusy] = useState(false);
  const apply = async (): Promise<void> => {
    setBusy(true);
    setError(null);
    try {
      const xml = withLostCount(await (await send('api/v1/cluster/config')).text(), count);
      await call('api/v1/cluster/config', { method: 'PUT', json: { xml } });
      onApplied();
    } catch (cause) {
      setError(cause);
    } finally {
      setBusy(false);
    }
  };
  return (
    <>
      <button
        type="button"
        class="primary"
        disabled={isSame || isBusy}
        onClick={() => void apply()}
      >
        {isBusy ? 'Applying …' : 'Apply on all servers'}
      </button>
      {error !== null && <ErrorNotice error={error} />}
    </>
  );
}

const [width, height, left, bottom] = [680, 230, 78, 34];
/** Below this, a frequency is not worth drawing. */
const least = 1e-4;

/** False alarms a year over the timeout, with the range in which the true value most likely is. */
function Curve({
  points,
  marks,
}: {
  readonly points: readonly Point[];
  readonly marks: readonly (readonly [string, number])[];
}) {
  const [first, last] = [points[0], points.at(-1)];
  if (first === undefined || last === undefined) return null;
  const [low, high] = [Math.log10(least), 6];
  const x = (ms: number): number =>
    left + ((ms - first.ms) / (last.ms - first.ms)) * (width - left - 32);
  const y = (yearly: number): number => {
    const power = Math.min(high, Math.max(low, Math.log10(Math.max(yearly, 1e-9))));
    return 10 + ((high - power) / (high - low)) * (height - bottom - 10);
  };
  const line = (value: (point: Point) => number): string =>
    points.map((point) => `${x(point.ms).toFixed(1)},${y(value(point)).toFixed(1)}`).join(' ');
  const band = `${line(({ yearly }) => yearly.high)} ${line(({ yearly }) => yearly.low)
    .split(' ')
    .reverse()
    .join(' ')}`;
  const steps: readonly (readonly [number, string])[] = [
    [365 * 24, 'hourly'],
    [365, 'daily'],
    [12, 'monthly'],
    [1, 'yearly'],
    [0.01, '100 years'],
  ];
  const text = `False alarms from ${often(first.yearly.value)} at ${duration(first.ms)} to ${often(last.yearly.value)} at ${duration(last.ms)}`;
  return (
    <figure class="curve">
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={text}>
        {steps.map(([yearly, label]) => (
          <g key={label}>
            <line x1={left} x2={width - 32} y1={y(yearly)} y2={y(yearly)} />
            <text x={left - 8} y={y(yearly) + 4} text-anchor="end">
              {label}
            </text>
          </g>
        ))}
        <polygon points={band} />
        <polyline points={line(({ yearly }) => yearly.value)} />
        {marks.map(([name, count]) => {
          const point = points.find(({ intervals }) => intervals === count);
          if (point === undefined) return null;
          return (
            <g key={name} class={name}>
              <line x1={x(point.ms)} x2={x(point.ms)} y1={10} y2={height - bottom} />
              <circle cx={x(point.ms)} cy={y(point.yearly.value)} r={5} />
            </g>
          );
        })}
        {points
          .filter((_, index) => index % Math.ceil(points.length / 7) === 0)
          .map(({ intervals, ms }) => (
            <text key={intervals} x={x(ms)} y={height - 12} text-anchor="middle">
              {duration(ms)}
            </text>
          ))}
      </svg>
      <figcaption class="muted">
        False alarms in the whole cluster, by timeout. The true value is in the shaded range with 95
        % confidence.
      </figcaption>
    </figure>
  );
}

function Networks({ nodes }: { readonly nodes: readonly DetectionStatus[] }) {
  const rows = nodes.flatMap(({ node, peers }) =>
    peers.flatMap((peer) =>
      peer.lans.map((lan) => {
        const all = lan.received + lan.lost;
        const longest = lan.bursts.reduce((most, [length]) => Math.max(most, length), 0);
        return { ...lan, from: peer.node, to: node, part: all === 0 ? 0 : lan.lost / all, longest };
      }),
    ),
  );
  const bad = rows
    .filter(({ part }) => part > 0.001)
    .map(({ from, to, name }) => `${from} to ${to} on ${name}`);
  return (
    <section aria-labelledby="networks">
      <h2 id="networks">Networks</h2>
      {bad.length > 0 && (
        <Notice tone="warn">
          <p>More than one heartbeat in 1,000 is lost from {list(bad)}.</p>
        </Notice>
      )}
      <Table label="Heartbeats on each network">
        <thead>
          <tr>
            <th scope="col">From</th>
            <th scope="col">To</th>
            <th scope="col">Network</th>
            <th scope="col" class="number">
              Lost
            </th>
            <th scope="col" class="number">
              Most in a row
            </th>
            <th scope="col" class="number">
              Jitter
            </th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ from, to, name, part, longest, jitterUs }) => (
            <tr key={`${from} ${to} ${name}`}>
              <td>{from}</td>
              <td>{to}</td>
              <td>{name}</td>
              <td class="number">{(part * 100).toFixed(part > 0 && part < 0.001 ? 3 : 1)} %</td>
              <td class="number">{longest}</td>
              <td class="number">{(jitterUs / 1000).toFixed(2)} ms</td>
            </tr>
          ))}
        </tbody>
      </Table>
    </section>
  );
}
