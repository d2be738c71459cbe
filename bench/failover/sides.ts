/** The settings that the failover benchmarks compare, with the stalls that they bear and their cost. */
import { askAfterBeats, defaultLeaseMs, shortestSuspectMs } from '../../src/config/silence.ts';
import type { ClusterTiming } from '../../src/lab/cluster.ts';
import type { Table } from '../suite/form.ts';
import { plain } from '../suite/statistics.ts';
import { DaemonRig } from './daemon.ts';
import type { Rest } from './footprint.ts';
import { keepalived } from './keepalived.ts';
import type { Rig } from './rig.ts';

/** How long the servers are observed at rest. */
export const restMs = 5000;

export interface Side {
  readonly title: string;
  readonly intervalMs: number;
  /** The longest stall that never causes a takeover. */
  readonly bearsMs: number;
  /** The longest stall that never silences the address either. */
  readonly fullyMs: number;
  readonly up: () => Promise<Rig>;
}

type Timing = Parameters<typeof shortestSuspectMs>[0] & { readonly leaseMs?: number };

/** The stalls follow from "Detection" and "Leases of farms" in docs/internals/heartbeat.md. */
export function holdfastSide(timing: Timing, up: (timing: ClusterTiming) => Promise<Rig>): Side {
  const { heartbeatMs, lostCount, askMs } = timing;
  const asks = askMs !== undefined;
  const suspectMs = shortestSuspectMs(timing);
  const leaseMs = timing.leaseMs ?? defaultLeaseMs(suspectMs);
  const echoAgeMs = (asks ? askAfterBeats : 2) * heartbeatMs;
  const lease = timing.leaseMs === undefined ? '' : `, lease ${leaseMs} ms`;
  return {
    title: `Holdfast ${heartbeatMs} ms${asks ? `, ask ${askMs} ms` : ` x ${lostCount}`}${lease}`,
    intervalMs: heartbeatMs,
    bearsMs: suspectMs - heartbeatMs + (asks ? 0 : heartbeatMs / 8),
    fullyMs: Math.min(leaseMs - heartbeatMs, suspectMs - Math.min(20, suspectMs / 10) - echoAgeMs),
    up: () => up({ ...timing, leaseMs }),
  };
}

/** A lower priority makes keepalived wait longer (skew_time in RFC 5798, section 6.1). */
export function keepalivedSide(intervalMs: number, priority = 254): Side {
  const daemon = keepalived(intervalMs, priority);
  const bearsMs = intervalMs * (2 + (256 - priority) / 256);
  return {
    title: daemon.title,
    intervalMs,
    bearsMs,
    fullyMs: bearsMs,
    up: () => DaemonRig.up(daemon),
  };
}

export function costTable(rows: readonly { readonly side: Side; readonly rest: Rest }[]): Table {
  return {
    title: 'stalls borne, ms, and processor time of a server at rest, % of a core',
    columns: [
      { name: 'without a takeover', digits: 0 },
      { name: 'without silence', digits: 0 },
      { name: 'least p50', digits: 0 },
      { name: 'daemon', digits: 2 },
      { name: 'agent', digits: 2 },
    ],
    rows: rows.map(({ side: { title, bearsMs, fullyMs, intervalMs }, rest }) => ({
      name: title,
      cells: [
        ...[bearsMs, fullyMs, bearsMs + intervalMs / 2].map((ms) => plain(Math.floor(ms))),
        plain(rest.daemon),
        rest.agent === 0 ? null : plain(rest.agent),
      ],
    })),
  };
}
