/**
 * The events that programs act on. Each is the `data` of a record in the journal, whose `text` is only for people.
 * `eventOf` in legacy.ts returns the event of a record of any version.
 */
import type { Reason, Why } from './reason.ts';

type Shown = { readonly state: string; readonly readiness: string };

interface Events<Text> {
  /** A module has entered another phase. */
  phase: {
    from: string;
    to: string;
    /** The state that users saw before, and the one that they see now. */
    before?: Shown;
    shown?: Shown;
    /** The name of an order, or a sentence. Farm and light modules repeat it as `cause`. */
    why: Text;
    cause?: Text;
    epoch?: number;
    /** The former primary, if the arbiter has just granted the role to this server. */
    after?: string;
  };
  /** This server has another role among the members of a farm. */
  role: { from: string; to: string };
  /** The servers of a farm have agreed on its members. The first version did not record who they are. */
  view: { members?: readonly string[] };
  /** This server of a farm has begun to answer the clients of lost ones. */
  tookOver: { tookOver: readonly string[] };
  /** The heartbeats of a server have changed. `heardMs` is when the last one arrived, and negative if none did. */
  reach: { node: string; reach: string; hung: boolean; heardMs?: number };
  /** The other server of a mirror has been silent for too long. */
  suspect: { node: string; heardMs?: number };
  /** The primary of a mirror has reported on its service. */
  primary: { primary: string; service: 'open' | 'closed' | 'ended' | 'linkless' };
  /** The application answers, but the virtual IP waits for the lease of the former primary. */
  answered: { answered: true };
  /** The virtual IP of a mirror answers. */
  opened: { opened: true };
  /** The path probes of an address have another result. `isFirst`: it is the first since clients came here. */
  probed: {
    addr: string;
    outcome: 'answered' | 'failed' | 'unknown';
    isFirst: boolean;
    /** True if clients do not arrive by ARP, so that opening the address does not end their wait. */
    isCarried?: boolean;
  };
  /** An order in the words of the command line, such as `swap nosync`, or `boot`. `by` is who gave it. */
  order: { order: string; by?: string };
  /** An automatic action follows from the check, script or rule that `by` describes. */
  action: { action: string; by: Text };
  /** A module refuses an order, or to take a role. */
  refusal: { because: Reason };
  /** A script has ended. `failure` is null if it has succeeded. */
  script: { script: string; force: boolean; ms: number; failure: string | null };
  /** An alert was raised or has ended. */
  alert: { id: string; raised: boolean; message: string; sinceWallMs: number };
}

/** One of the events, which `event` tells apart. Later versions may add events and fields. */
export type HoldfastEvent<Name extends keyof Events<Text> = keyof Events<string>, Text = string> = {
  [One in Name]: Readonly<{ event: One } & Events<Text>[One]>;
}[Name];

/** The data of a record: an event or none, with any further details. */
export type EventData<Text = string> = (
  | HoldfastEvent<keyof Events<Text>, Text>
  | { readonly event?: never }
) &
  Readonly<Record<string, unknown>>;

/** The effect by which a state machine adds a record to the journal. */
export interface Report<Kind extends string> {
  readonly kind: 'record';
  readonly record: Kind;
  readonly message: Why;
  readonly data: EventData<Why>;
}
