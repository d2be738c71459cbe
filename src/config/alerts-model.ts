/** What `<alerts>` in cluster.xml means. */

export interface AlertsConfig {
  /** The name of the cluster in messages, or null for the names of its servers. */
  readonly cluster: string | null;
  /** How long an alert must last before it is sent, unless it is an urgent one. */
  readonly holdDownMs: number;
  /** How long an alert must stay away before its end is sent. */
  readonly calmMs: number;
  /** How often a critical alert is sent again while it lasts; 0 for never. */
  readonly repeatMs: number;
  /** An alert is flapping after more than this many changes within ten minutes; 0 for never. */
  readonly flapCount: number;
  readonly channels: readonly ChannelConfig[];
  /** Without routes, every channel gets everything. */
  readonly routes: readonly AlertRoute[];
  readonly beat: BeatConfig | null;
}

/** A message goes to the channels of every route that matches it. */
export interface AlertRoute {
  /** The least severity. */
  readonly severity: 'info' | 'warning' | 'critical';
  /** Null for all modules, and for alerts that concern none. */
  readonly module: string | null;
  readonly to: readonly string[];
}

/** A sign of life for a watcher outside the cluster. `secret` names its URL. */
export interface BeatConfig {
  readonly secret: string;
  readonly intervalMs: number;
}

export interface Channel {
  readonly name: string;
  /** The name under which `holdfast alert secret` stores what this channel must not show, or null. */
  readonly secret: string | null;
}

export interface ExecChannel extends Channel {
  readonly kind: 'exec';
  readonly path: string;
}

export type ChannelConfig = ExecChannel;
