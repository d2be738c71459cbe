/** What happened: takeovers with their parts, runs of scripts, figures over time, and quarantined files. */
export type { RoleChange } from '../core/history/role-change.ts';
export type { Takeover, TakeoverPart } from '../core/history/takeover-timing.ts';
export type { History } from '../agent/history/time-series.ts';
export type { Usage } from '../agent/history/sampling.ts';
export type { QuarantinedFile } from '../agent/mirror/quarantine/quarantine.ts';
export type { QuarantineView } from '../agent/mirror/quarantine/listing.ts';
export type { AddressTraffic } from '../agent/network/traffic.ts';
export type { ScriptRun } from '../module/runs.ts';
