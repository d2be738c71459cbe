/** The typed model of `<float>`, with which a farm gives its virtual IPs to one server at a time. */

export interface TrackConfig {
  readonly name: string;
  readonly kind: 'unit' | 'exec' | 'interface';
  /** The systemd unit, the shell command or the network device. */
  readonly target: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The numbers of consecutive successes and failures that change its state. */
  readonly rise: number;
  readonly fall: number;
  /**
   * A positive weight is added to the priority while the track is up, and a negative one while it is down. With 0, a
   * server cannot hold the addresses while it is down.
   */
  readonly weight: number;
  /** The user who runs the command; null means root. */
  readonly user: string | null;
}

export interface RouteConfig {
  /** The words after `ip route add`, separated by single blanks. */
  readonly to: string;
  /** The only server to which it applies, or null. */
  readonly host: string | null;
}

export interface FloatConfig {
  /** The priority of every node of cluster.xml, by id. A node with 0 never holds the addresses. */
  readonly priorities: Readonly<Record<number, number>>;
  /** Whether a server with a higher priority takes the addresses from a holder that is fit. */
  readonly preempt: boolean;
  readonly preemptDelayMs: number;
  /** A script in bin/, or null. */
  readonly notify: string | null;
  readonly tracks: readonly TrackConfig[];
  /** The routes that the holder has. */
  readonly routes?: readonly RouteConfig[];
  /** Whether root refuses to run the program of a track if other users can change it. */
  readonly scriptSecurity?: boolean;
}
