/** What agents tell each other about their switch ports, and what one leaves to its successor. */
import * as z from 'zod';
import type { PortReport, PortState } from '../../core/network/switch-port.ts';
import { macSchema } from '../state/runtime.ts';

export interface DeviceReport extends PortReport {
  /** Devices of different servers face the same clients if they have a virtual IP in common. */
  readonly vips: readonly string[];
  readonly mac: string;
}

const addr = z.union([z.ipv4(), z.ipv6()]);
const addrs = z.array(z.string().max(64));
const nodes = z.array(z.int().min(0).max(63));

const report = z.object({
  addr: addr.nullable(),
  reached: addrs,
  lost: addrs,
  heard: nodes,
  unheard: nodes,
  loss: z.enum(['none', 'routers', 'all']),
  verdict: z.enum(['ok', 'suspect', 'partition', 'dead']),
  atMs: z.number(),
  after: z.record(z.string(), z.number()),
});

export const reportsSchema: z.ZodType<readonly DeviceReport[]> = z.array(
  report.extend({ vips: addrs, mac: macSchema }),
);

export const stateSchema: z.ZodType<PortState> = z.object({
  report,
  known: addrs,
  echoing: addrs,
  better: nodes,
  sinceMs: z.number(),
  commonUntilMs: z.number(),
  doubtMs: z.number().nullable(),
  deadMs: z.number(),
  holdMs: z.number(),
});
