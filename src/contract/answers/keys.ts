/** The answers of the routes for the keys of a cluster. Keys are named by the SHA-256 of the public key, as hex. */

/** What the cluster knows about the keys of one server or witness. */
export interface MemberEntry {
  readonly kind: 'server' | 'witness';
  readonly name: string;
  /** The higher version counts. It is 0 for a key that was found in use, and otherwise the time of the order. */
  readonly version: number;
  /** The keys that are admitted: two during a renewal, and none if the key is not known yet. */
  readonly keys: readonly string[];
  /** The latest keys that renewals have retired. */
  readonly former: readonly string[];
  /** The latest keys of machines that this one has replaced. `*` stands for one that was never known. */
  readonly replaced: readonly string[];
}

/** The secrets that all servers share, as hex. */
export interface SharedSecrets {
  /** The present secret of the cluster. */
  readonly secret: { readonly version: number; readonly value: string };
  /** The secrets in use for heartbeats, which follow the present one in three steps. */
  readonly heartbeats: {
    readonly step: number;
    readonly signing: string;
    readonly accepted: string | null;
  };
}

/** What the servers keep equal. */
export interface KeyState extends SharedSecrets {
  readonly members: readonly MemberEntry[];
  /** The latest time at which the cluster.xml in force, or one before it, is known to have been set. */
  readonly clusterMs: number;
}

/** What one server tells another about the keys. */
export interface KeyReport {
  readonly state: KeyState;
  /** The signature of its cluster.xml. */
  readonly signature: string;
  /** False if its holdfastd is too old to change the key of the heartbeats. */
  readonly takesTwoKeys: boolean;
}

/** A member has made its next key. */
export interface PreparedKey {
  /** The key that it uses now. */
  readonly key: string;
  /** The next public key in PEM format. */
  readonly next: string;
}

/** Whom this server admits. */
export interface KeysStatus {
  readonly node: string;
  /** The key that this server uses. */
  readonly key: string;
  readonly members: readonly Pick<MemberEntry, 'kind' | 'name' | 'keys'>[];
  /** When the secret was last renewed, or null if it never was. */
  readonly secretWallMs: number | null;
  /** What is not in force everywhere yet, as sentences. */
  readonly pending: readonly string[];
}
