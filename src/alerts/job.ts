/** What the agent and the process that delivers its messages say to each other. */
import type { ChannelConfig, ExecChannel } from '../config/alerts-model.ts';
import type { Message } from './message.ts';

export type Job =
  | {
      readonly kind: 'deliver';
      readonly channel: Exclude<ChannelConfig, ExecChannel>;
      readonly secret: string | null;
      readonly messages: readonly Message[];
    }
  | { readonly kind: 'beat'; readonly url: string };

export interface Asked {
  readonly number: number;
  readonly job: Job;
}

export interface Done {
  readonly number: number;
  /** What the receiver has answered, or why the job has failed. */
  readonly text: string;
  readonly failure: { readonly isFinal: boolean; readonly retryAfterMs: number | null } | null;
}
