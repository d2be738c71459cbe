/** What happened: takeovers with their parts, runs of scripts, figures over time, and quarantined files. */
export type { RoleChange } from '../../core/role-change.ts';
export type { Takeover, TakeoverPart } from '../../core/takeovers.ts';
export type { History } from '../../host/figures.ts';
export type { QuarantinedFile } from '../../host/quarantine.ts';
export type { QuarantineView } from '../../host/quarantine-view.ts';
export type { AddressTraffic } from '../../host/traffic.ts';
export type { ScriptRun } from '../../module/runs.ts';
