/** The evidence from which the verdict on a module follows. */
import type { CodedReason } from '../../messages/reason.ts';
import type { PathEvidence } from '../path/types.ts';
import type { DataUse } from './data-use.ts';
import type { Stock } from './needs.ts';

/** `protected`: clients are served, and would be again after a failure. `atRisk`: they are served. `down`: they are not. */
export type Verdict = 'protected' | 'atRisk' | 'down';

/** Something that endangers a module. The code of its reason is in the registry of errors, whose hint is the remedy. */
export interface RiskFinding {
  readonly reason: CodedReason;
  /** True if the service would fail or lack data after a move, so that a swap needs force. */
  readonly blocksSwap: boolean;
}

/** Something that should be the same on all servers of a module, such as a version or the checksum of a file. */
export interface Trait {
  /** Its kind and subject. The traits that scripts print, and those of 0.2.0, have only a name. */
  readonly key?: CodedReason | undefined;
  /** The key as text that never changes, or the name that a script has printed. See traits.ts. */
  readonly name: string;
  /** Servers of different versions compare it, so its form must not change either. */
  readonly value: string;
  /** When a file, or anything in a directory, was last changed. It is shown, but not compared. */
  readonly modifiedWallMs?: number | undefined;
  /** True if a difference would make the service fail after a move. */
  readonly blocksSwap: boolean;
}

/** What a server knows about one of its modules without inspecting anything. */
export interface Condition {
  readonly state: string;
  readonly readiness: string;
  /** True if it answers clients. */
  readonly serves: boolean;
  readonly draining: boolean;
  /** The groups of a farm in which it has power. */
  readonly groups: readonly string[];
  readonly failover: boolean;
  readonly maintenance: boolean;
  /** Why it would refuse the primary role, or has failed in it. */
  readonly obstacle: CodedReason | null;
  readonly arbiterFault: string | null;
  /** True if the last probe of the arbiter has failed. Otherwise, that fault may just have ended. */
  readonly probeFailed: boolean;
  /** What the probes say about each address at which it has clients. An older server has no probes. */
  readonly paths?: readonly PathEvidence[] | undefined;
  /** Why clients might not follow a move to it. */
  readonly moveDoubts?: readonly CodedReason[] | undefined;
  /** The names of its checks that fail. */
  readonly failedChecks?: readonly string[] | undefined;
  /** Its open alerts that concern the module. */
  readonly alerts: readonly {
    readonly topic: string;
    readonly message: string;
    /** The sender says so, because it may know more kinds. For 0.2.0, the topic decides. */
    readonly endangers?: boolean | undefined;
  }[];
}

export interface InspectionResult {
  /** A checksum of the list of observed files that it has compared. */
  readonly scope?: string | undefined;
  /** Which of the packages that the application has used are installed. */
  readonly packages?: readonly string[] | undefined;
  readonly wallMs: number;
  readonly findings: readonly RiskFinding[];
  readonly traits: readonly Trait[];
  /** The server's architecture, if the module replicates files. */
  readonly architecture?: string | undefined;
  /** A server before 0.3.0 reports none. */
  readonly stocks?: readonly Stock[] | undefined;
  /** The same for what is in force. An older server reports none, and is not judged by it. */
  readonly inForce?: readonly Stock[] | undefined;
  /** Files that differ between the servers only because each was made for its own server. */
  readonly equivalent?: readonly string[] | undefined;
  /** A part of it has failed, so a trait that is not listed may still be there. */
  readonly isPartial?: boolean | undefined;
  readonly use?: DataUse | undefined;
  /** On a server that serves: what its checks show, and where it writes without a copy. */
  readonly coverage?: string | undefined;
  /** Why the inspection has failed. The findings and traits are then those of the previous one. */
  readonly failure: string | null;
}

/** The last time that the application of a mirror has answered on a server, with the right data. */
export interface Proof {
  /** `service` means that the server was the primary. */
  readonly kind: 'rehearsal' | 'service';
  readonly wallMs: number;
  /** False if its packages or the configuration have changed since, so that a rehearsal is due. */
  readonly isCurrent: boolean;
}

export interface Standing {
  readonly proof: Proof | null;
  /** The risk of a server that needs a current proof and has none. */
  readonly lack: CodedReason | null;
}

export interface ReportingServer {
  readonly standing?: Standing | undefined;
  readonly node: string;
  readonly condition: Condition;
  /** Null if there has been none since the server got its present role and configuration. */
  readonly inspection: InspectionResult | null;
  readonly isOutdated: boolean;
  /** Why its last drill has failed, or null. */
  readonly drillFailure: CodedReason | null;
  /** Whether that failure shows that a swap to this server would fail. */
  readonly drillBlocksSwap?: boolean;
}

export interface UnknownServer {
  readonly node: string;
  /** `lost`: its heartbeats or its agent fail. `older`: its version makes no reports. `missing`: there is no report. */
  readonly cause: 'lost' | 'older' | 'missing';
  /** True if its heartbeats or its replication show that it answers clients. */
  readonly serves: boolean;
}

export interface Evidence {
  readonly mode: 'mirror' | 'farm' | 'light';
  /** The two servers of a mirror. Any others have distant copies. */
  readonly pair: readonly string[];
  /** Null without an arbiter. `node` is the server on whose disk it is, if any. */
  readonly arbiter: { readonly node: string | null } | null;
  /** Both lists are in the order of cluster.xml, so that all servers arrive at the same sentences. */
  readonly reporting: readonly ReportingServer[];
  readonly unknown: readonly UnknownServer[];
  /** Whether its virtual IPs are probed. Absent if it has none, or is a light module. */
  readonly probes?: 'on' | 'off' | undefined;
  /** The ids of the accepted risks. */
  readonly accepted: ReadonlySet<string>;
}

export interface JudgedRisk extends RiskFinding {
  readonly id: string;
  readonly node: string | null;
  readonly accepted: boolean;
  /** `never`: it is intended, or another alert reports it. `late`: it usually passes by itself. */
  readonly alerts: 'never' | 'late' | 'soon' | 'now';
  /** True if only an inspection can show that it has ended. */
  readonly isInspected: boolean;
}

export interface Judgement {
  readonly verdict: Verdict;
  /** The most important one comes first. */
  readonly risks: readonly JudgedRisk[];
  /** The servers whose inspection is needed, but lacking. */
  readonly uninspected: readonly string[];
  readonly inspectedWallMs: number | null;
}
