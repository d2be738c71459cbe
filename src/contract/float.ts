/** The status of a module with `<float>`. */

export interface TrackStatus {
  readonly name: string;
  /** `init`: it has no result yet. */
  readonly state: 'init' | 'up' | 'down';
  readonly weight: number;
  /** Why it is down; otherwise empty. */
  readonly why: string;
}

/** Floating addresses, as this server sees them. */
export interface FloatStatus {
  /** The server that has the addresses; null if none does. */
  readonly holder: string | null;
  /** A `standby` could take the addresses, and a server that is `unfit` could not. */
  readonly role: 'holder' | 'standby' | 'unfit';
  /** The priority of this server, with the weights of its tracks. */
  readonly priority: number;
  readonly tracks: readonly TrackStatus[];
  /** Present on a holder that has taken the addresses from another server since its agent started. */
  readonly taken?: { readonly from: string; readonly wallMs: number };
}
