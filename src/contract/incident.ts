/** One fault, with the alerts that follow from it. */

/** An open alert of any server of the cluster. */
export interface ReportedAlert {
  /** The same in all messages about it, and unique within the cluster. */
  readonly key: string;
  readonly code: string;
  /** Its id among the alerts of `node`. */
  readonly id: string;
  /** The server that reports it. If several do, this is the first. */
  readonly node: string;
  readonly module: string | null;
  readonly severity: 'warning' | 'critical';
  readonly text: string;
  readonly sinceWallMs: number;
}

/** The alert that is the cause. Its severity is the highest of the whole incident. */
export interface Incident extends ReportedAlert {
  /** What clients notice, as a sentence. It is empty if this server cannot tell. */
  readonly impact: string;
  /** The next step. */
  readonly hint: string;
  readonly consequences: readonly ReportedAlert[];
}
