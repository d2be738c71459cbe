/**
 * What a person looks at first: every module on every server. The answers contain only what fits into a cell of
 * a table, because a cluster can have 64 servers with 32 modules each.
 */
import type { ErrorRecord } from '../../errors.ts';
import type {
  Alert,
  AutomaticStatus,
  MaintenanceStatus,
  ModuleState,
  PeerStatus,
  Readiness,
} from '../agent.ts';
import type { Incident } from '../incident.ts';
import type { BackupStatus } from '../backup.ts';
import type { FloatStatus } from '../float.ts';
import type { Protection } from '../protection.ts';
import type { RunningOperation } from '../running-operations.ts';
import type { Activity } from '../planned-work.ts';
import type { Operation } from './operation.ts';

/** All servers of the cluster. */
export interface Overview {
  /** The server that answered. */
  readonly node: string;
  readonly wallMs: number;
  readonly servers: readonly ServerView[];
}

/** One server, as far as the answering server knows it. */
export interface ServerView {
  readonly node: string;
  readonly id: number;
  /** Age of `summary`; 0 for the answering server, and null if nothing is known yet. */
  readonly ageMs: number | null;
  /** Why the server does not answer, or null if it does. */
  readonly error: ErrorRecord | null;
  /** The last known summary, even if the server does not answer any more. */
  readonly summary: ServerSummary | null;
}

/** The state of a server in few words. */
export interface ServerSummary {
  readonly version: string;
  /** Missing unless the server runs another release than the installed one. */
  readonly outdated?: { readonly runs: string; readonly installed: string };
  /** When the agent was started. */
  readonly startedWallMs: number;
  readonly modules: readonly ModuleSummary[];
  readonly alerts: readonly Alert[];
  /** The faults of the whole cluster as this server sees them. Missing on older servers. */
  readonly incidents?: readonly Incident[];
  readonly peers: readonly Pick<PeerStatus, 'node' | 'reach' | 'lans' | 'sameConfig'>[];
  /** The operations that are running, and those that ended in the last minute. */
  readonly operations: readonly Operation[];
  /** Everything that is under way, however it was begun. Missing if there is nothing, and on older servers. */
  readonly running?: readonly RunningOperation[];
}

/** The state of a module on one server in few words. */
export interface ModuleSummary {
  readonly name: string;
  readonly mode: 'mirror' | 'farm' | 'light';
  readonly state: ModuleState;
  readonly readiness: Readiness;
  /** Since when it has had this state and readiness; null if it was so when the agent started. */
  readonly sinceWallMs: number | null;
  /** The most important reasons for its state, as sentences. */
  readonly why: readonly string[];
  /** The codes of those reasons and of their causes. Servers with older versions do not report them. */
  readonly codes?: readonly string[];
  readonly maintenance: MaintenanceStatus | null;
  /** Present while a drill or an evacuation is under way on this server. */
  readonly activity?: Activity;
  /** Present from the beginning of an evacuation until the module is started again. */
  readonly evacuated?: true;
  /** The virtual IPs, if the module has any at present. */
  readonly addrs?: readonly string[];
  readonly farm: FarmSummary | null;
  /** Present if the module has floating addresses. */
  readonly float?: Pick<FloatStatus, 'role' | 'taken'>;
  readonly mirror: MirrorSummary | null;
  /** Present if the mirror has a repository for backups. */
  readonly backup?: BackupStatus;
  /** The verdict with its most important risks. Servers with older versions do not report it. */
  readonly protection?: Protection;
}

/** What a farm does on this server. */
export interface FarmSummary {
  /** The part of all clients that this server answers, from 0 to 1. */
  readonly share: number;
  readonly serving: boolean;
  readonly draining: boolean;
}

/** What a mirror does on this server. */
export interface MirrorSummary {
  /** Null for a mirror without an arbiter. */
  readonly copy: 'none' | 'inSync' | 'stale' | 'inconsistent' | 'failed' | null;
  /** True if writes are acknowledged without the other server. */
  readonly alone: boolean;
  /** Whether this server may take over; null for a mirror without an arbiter. */
  readonly failover: boolean | null;
  /** The other server, if it is the arbiter: this one can take over only while that one runs. Otherwise missing. */
  readonly arbiterNode?: string;
  /** The arbiter, as this server reaches it. Missing if there is none, and on servers with older versions. */
  readonly arbiter?: Pick<AutomaticStatus['arbiter'], 'text' | 'state'>;
  /** The resynchronisation that is under way, with the time that it still needs, if known. */
  readonly resync: { readonly leftBytes: number; readonly leftMs: number | null } | null;
}
