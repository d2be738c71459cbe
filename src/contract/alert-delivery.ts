/** What the API and the command line see of the delivery of alerts. */
import type { AlertRoute, ChannelConfig } from '../config/alerts-model.ts';
import type { Alert } from './agent.ts';

/** An alert with what is needed to act on it. */
export interface ListedAlert extends Alert {
  /** The same in all messages about it. */
  readonly key: string;
  readonly code: string;
  readonly hint: string;
  /** `sent` once a message about it has been written; otherwise, why there is none. */
  readonly delivery: 'sent' | Reason;
}

/** A channel, as one server sees it. */
export interface ChannelStatus {
  readonly name: string;
  readonly kind: ChannelConfig['kind'];
  /** The number of messages that it has not delivered yet. */
  readonly waiting: number;
  /** Why it cannot deliver, or null. */
  readonly error: string | null;
}

/** A channel, as cluster.xml describes it. */
export interface ChannelSetting {
  readonly name: string;
  readonly kind: ChannelConfig['kind'];
  /** The name of its secret, or null if it needs none. */
  readonly secret: string | null;
  /** Its attributes, except the name. */
  readonly values: Readonly<Record<string, string>>;
}

/** What an administrator needs to edit the channels and their secrets. */
export interface ChannelSettings {
  readonly channels: readonly ChannelSetting[];
  /** The name of the secret of `<beat>`, or null if there is no such element. */
  readonly beatSecret: string | null;
}

/** While it lasts, the alerts that fit its pattern are not sent. */
export interface Silence {
  readonly pattern: string;
  readonly untilWallMs: number;
  readonly reason: string;
  readonly by: string;
}

/** The alerts of a server, and what becomes of them. */
export interface AlertList {
  readonly alerts: readonly ListedAlert[];
  readonly channels: readonly ChannelStatus[];
  readonly silences: readonly Silence[];
  /** The names of the secrets. Their values are never shown. */
  readonly secrets: readonly string[];
  /** Without routes, every channel gets everything. Older versions do not report them. */
  readonly routes?: readonly AlertRoute[];
}

/** One attempt to deliver one message. */
export interface Attempt {
  readonly seq: number;
  readonly wallMs: number;
  readonly channel: string;
  readonly key: string;
  readonly kind: MessageKind;
  readonly text: string;
  /** `failed`: it will be tried again. `refused`: the receiver does not take this message. */
  readonly outcome: 'delivered' | 'failed' | 'refused';
  /** What the receiver has answered, or what went wrong. */
  readonly answer: string;
}

/** The result of sending a test through a channel. */
export interface ChannelTest {
  readonly channel: string;
  readonly ok: boolean;
  readonly answer: string;
}

/** A secret or a silence has been changed. */
export interface SettingChanged {
  /** The servers that could not be told. They learn of it when they return, or when they have been updated. */
  readonly later: readonly string[];
  /** Says that it seems to apply to nothing, which usually means a typing error. Otherwise null. */
  readonly doubt: string | null;
}

export interface AlertCommands {
  list(): AlertList;
  /** Returns the newest attempts, oldest first. */
  log(limit: number): readonly Attempt[];
  /** Sends a begin and an end through one channel or all, past the queue. Rejects with HF-NOTIFY-001 or -002. */
  test(channel: string | null, by: string): Promise<readonly ChannelTest[]>;
  /** A duration of 0 ends a silence. Rejects with HF-NOTIFY-003 or -005. */
  silence(pattern: string, forMs: number, reason: string, by: string): Promise<SettingChanged>;
  /** Null removes a secret. Rejects with HF-NOTIFY-003, -004 or -006. */
  setSecret(name: string, value: string | null, by: string): Promise<SettingChanged>;
}

/** Why an alert has not been sent. */
export type Reason =
  'hold-down' | 'silenced' | 'part of another' | 'another server' | 'no route' | 'planned';

/**
 * `begin`, `end`: an alert has begun or ended. `repeat`: it still lasts. `flapping`: it keeps beginning and ending, and
 * counts as lasting until it has calmed down. `notice`: something has happened, and no end follows.
 */
export type MessageKind = 'begin' | 'repeat' | 'flapping' | 'end' | 'notice';
