/** The answers of the routes that remove and rename servers, and that move the key of the cluster CA. */

/** Whether a server has the key of the cluster CA. */
export interface AuthorityStatus {
  readonly admits: boolean;
  /** When the key was last moved or restored; 0 if it is still where it was created. The later one counts. */
  readonly sinceMs: number;
  /** The server to which this one has begun to hand over the key, or null. */
  readonly heir: string | null;
}

/** What the removal of a server involves. */
export interface Removal {
  readonly node: string;
  /** False if the server does not answer. */
  readonly answers: boolean;
  /** The farms that are running on it. */
  readonly farms: readonly string[];
  /** True if it has dropped its keys and its cluster.xml. */
  readonly hasLeft: boolean;
  /** Other servers that did not answer. They learn of the removal when they return. */
  readonly pending: readonly string[];
}

/** How far the renaming of a server has come. */
export interface Renaming {
  readonly from: string;
  readonly to: string;
  /** `begun`: the servers take the new name one after the other. Repeat the request when all have it. */
  readonly stage: 'possible' | 'begun' | 'done';
  /** The modules whose userconfig.xml names the server. */
  readonly modules: readonly string[];
  /** Scripts that contain the former name, as MODULE/bin/FILE. They are not changed. */
  readonly scripts: readonly string[];
  /** Mirrors that run without a secondary. Their virtual IPs pause while the agent is replaced. */
  readonly alone: readonly string[];
}

/** What one server reports about a renaming. */
export interface RenameView extends Pick<Renaming, 'modules' | 'scripts' | 'alone'> {
  readonly signature: string;
  /** True if the new name is in force there. */
  readonly isApplied: boolean;
  /** True if it has been prepared for this renaming, which has not been finished. */
  readonly isPrepared: boolean;
  /** Its certificate in PEM format. */
  readonly cert: string;
}
