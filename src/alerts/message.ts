/** What Holdfast tells people, and what every channel must do with it. */
import type { MessageKind } from '../contract/alert-delivery.ts';
import { messageOf } from '../errors.ts';

export type Severity = 'info' | 'warning' | 'critical';

export interface Message {
  /** Names this message. It stays the same if the message is delivered again. Only letters, digits, `.` and `-`. */
  readonly id: string;
  /** The `id` of the message with which this alert began; for a begin or a notice, its own. */
  readonly beginId: string;
  /** The same for all messages about one alert, such as `db1/module.crm.alone`. Unique within a cluster. */
  readonly key: string;
  readonly kind: MessageKind;
  /** Such as HF-ALERT-101. */
  readonly code: string;
  /** An end has the severity of its begin. */
  readonly severity: Severity;
  /** The name of the cluster for people, and hexadecimal digits that no other cluster has. */
  readonly cluster: string;
  readonly clusterId: string;
  /** The server that reports it. */
  readonly node: string;
  readonly module: string | null;
  /** One sentence. An end repeats that of its begin. It may contain anything that users or programs have written. */
  readonly text: string;
  /** What clients notice, if the verdicts of the modules show that. */
  readonly impact?: string | undefined;
  /** The key of the alert from which this one follows, if that is known. */
  readonly cause?: string | undefined;
  /** What else belongs to the same event, one sentence each. */
  readonly story: readonly string[];
  /** What to do next. */
  readonly hint: string;
  /** When the alert began, and when what this message reports happened. Neither is the time of the delivery. */
  readonly sinceWallMs: number;
  readonly wallMs: number;
  /** The alerts in the console, if its address is known. */
  readonly link: string | null;
  readonly isTest: boolean;
}

/** Why a delivery has failed. The message is a phrase for people, and never contains a secret. */
export class DeliveryError extends Error {
  /** True if the receiver refuses these very messages, so that no attempt and no change of settings will help. */
  readonly isFinal: boolean;
  /** How long the receiver has asked to be left alone, or null. */
  readonly retryAfterMs: number | null;

  constructor(
    message: string,
    options: { readonly isFinal?: boolean; readonly retryAfterMs?: number | null } = {},
  ) {
    super(message);
    this.name = 'DeliveryError';
    this.isFinal = options.isFinal ?? false;
    this.retryAfterMs = options.retryAfterMs ?? null;
  }
}

export function asDeliveryError(cause: unknown): DeliveryError {
  if (cause instanceof DeliveryError) return cause;
  return new DeliveryError(messageOf(cause));
}

/**
 * Makes one attempt to deliver messages, oldest first. Resolves with the answer of the receiver in a few words once
 * it has them all, or rejects with a DeliveryError. It ends within a time limit of its own, and never tries again.
 */
export type Deliver = (messages: readonly Message[]) => Promise<string>;
