/** Whether a module would survive the failure of a server, and the evidence for that. */
import type { PathEvidence } from '../core/path/types.ts';
import type { DataUse } from '../core/protection/data-use.ts';
import type { Stock } from '../core/protection/needs.ts';
import type { Proof, RiskFinding, Trait, Verdict } from '../core/protection/types.ts';
import type { CodedReason } from '../messages/reason.ts';

export type { RiskFinding, Stock, Trait, Verdict };

/** A finding as people see it. */
export interface Risk extends RiskFinding {
  /** The name under which it can be accepted. It is the same whichever server it concerns. */
  readonly id: string;
  /** The server that it concerns, or null if it concerns all. */
  readonly node: string | null;
  readonly text: string;
  readonly remedy: string;
  /** An accepted risk is shown, but raises no alert. */
  readonly accepted: boolean;
}

/** What the path probes say about one virtual IP on one server that has clients. */
export interface ProbeResult extends PathEvidence {
  readonly node: string;
  readonly text: string;
}

/** The proof of one server. */
export interface ServerProof extends Proof {
  readonly node: string;
}

/** The verdict on a module, with its reasons. */
export interface Protection {
  readonly verdict: Verdict;
  readonly risks: readonly Risk[];
  /** The time of the oldest inspection that it rests on, or null if there is none yet. */
  readonly inspectedWallMs: number | null;
  readonly lastDrill: DrillReport | null;
  /** Servers with older versions do not report them. */
  readonly probes?: readonly ProbeResult[];
  /** For a mirror of units: the servers on which its application is known to have run. */
  readonly proofs?: readonly ServerProof[];
  /** For an observed application: a sentence that says what the verdict covers, and what it leaves out. */
  readonly coverage?: string;
}

/** A risk that an administrator has accepted. It need not exist at present. */
export interface Acceptance {
  readonly id: string;
  /** The sentence of the risk at that time. */
  readonly text: string;
  readonly comment: string;
  readonly by: string;
  readonly wallMs: number;
}

/** The verdict on a module, with everything that has been accepted for it. */
export interface RiskList extends Protection {
  readonly acceptances: readonly Acceptance[];
}

export interface RiskDecision extends Pick<Acceptance, 'comment' | 'by'> {
  /** The id of a risk, or a code for all risks that have it now. */
  readonly risk: string;
  readonly accepted: boolean;
}

/** Each of these throws HF-AGENT-003 if the module is not installed. */
export interface ProtectionCommands {
  /** Inspects a module on all of its servers now. */
  inspect(module: string, limitMs?: number): Promise<Protection>;
  risks(module: string): RiskList;
  /** Resolves when the decision is on the disk of this server. The others get it as soon as they are connected. */
  decide(module: string, decision: RiskDecision): Promise<RiskList>;
}

/** What one server has found out about one module by looking at itself. */
export interface Inspection {
  readonly wallMs: number;
  readonly findings: readonly RiskFinding[];
  readonly traits: readonly Trait[];
  /** The server's architecture, if the module replicates files. */
  readonly architecture?: string | undefined;
  /** On the primary of a mirror: the data that its units use. */
  readonly use?: DataUse | undefined;
  /** @see Protection.coverage */
  readonly coverage?: string | undefined;
  /** The paths that it keeps equal. The other servers are not told. */
  readonly kept?: readonly string[] | undefined;
  /** What the server needs of the others, and what it has. */
  readonly stocks?: readonly Stock[] | undefined;
  /** The same for keys, images, routing and AppArmor profiles. */
  readonly inForce?: readonly Stock[] | undefined;
  /** A checksum of the list of observed files that it has compared. */
  readonly scope?: string | undefined;
  /** Which of the packages that the application has used are installed. */
  readonly packages?: readonly string[] | undefined;
  /** Files whose difference is explained: each was made for its own server, or a finding names it. */
  readonly equivalent?: readonly string[] | undefined;
  /** A part of it has failed, so a trait that is not listed may still be there. */
  readonly isPartial?: boolean | undefined;
}

/** The result of a drill. */
export interface DrillReport {
  readonly module: string;
  /** A `rehearsal` starts the application on a disposable view of the copy. A `live` drill really moves the service. */
  readonly kind: 'rehearsal' | 'live';
  /** The server that ran it. */
  readonly node: string;
  readonly beganWallMs: number;
  readonly endedWallMs: number;
  /** Its place among the reports, if a wrong clock has given an earlier one a later date. */
  readonly orderMs?: number | undefined;
  /** An `interrupted` drill gave way to something more important, and proves nothing. */
  readonly outcome: 'passed' | 'failed' | 'interrupted';
  /** How long the application took to answer, or null if it never did. */
  readonly recoveryMs: number | null;
  /** Why it has not passed, or null if it has. */
  readonly reason: CodedReason | null;
  /** The steps that were taken, and the last output of a script that failed. */
  readonly log: readonly string[];
}
