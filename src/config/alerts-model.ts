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
  /** The name under which `holdfast secret` stores what this channel must not show, or null. */
  readonly secret: string | null;
}

export interface ExecChannel extends Channel {
  readonly kind: 'exec';
  readonly path: string;
}

/** Its secret is the password of `user`. Both are null if there is no login. */
export interface MailChannel extends Channel {
  readonly kind: 'mail';
  readonly host: string;
  readonly port: number;
  readonly tls: 'starttls' | 'implicit' | 'off';
  /** The path of a PEM file, or null for the public authorities. */
  readonly ca: string | null;
  readonly from: string;
  readonly to: readonly string[];
  readonly user: string | null;
}

/**
 * Its secret is the community (version 2c), or the passphrase (version 3). A second line, if there is one, is a separate
 * passphrase for the encryption.
 */
export interface SnmpChannel extends Channel {
  readonly kind: 'snmp';
  readonly secret: string;
  readonly host: string;
  readonly port: number;
  readonly type: 'inform' | 'trap';
  /** The user of version 3, or null for version 2c. */
  readonly user: SnmpUser | null;
}

export interface SnmpUser {
  readonly name: string;
  readonly auth: 'sha1' | 'sha256' | 'sha512';
}

export type WebhookFormat = 'json' | 'alertmanager' | 'slack' | 'teams' | 'pagerduty';

/**
 * Its secret is the URL. For `json`, the key of the signature may follow after a space or on a second line. For
 * `pagerduty`, it is the routing key, which the URL of another endpoint may follow.
 */
export interface WebhookChannel extends Channel {
  readonly kind: 'webhook';
  readonly secret: string;
  readonly format: WebhookFormat;
  /** For `teams`: the card is attached to a message. */
  readonly isWrapped: boolean;
  /** The path of a PEM file, or null for the public authorities. */
  readonly ca: string | null;
}

export interface JournaldChannel extends Channel {
  readonly kind: 'journald';
}

export type ChannelConfig =
  MailChannel | SnmpChannel | WebhookChannel | ExecChannel | JournaldChannel;
