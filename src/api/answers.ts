/**
 * What the routes of the API answer, by the names that the table of routes uses. The compiler checks the handlers
 * against these types, and tools/docs-answers.mjs writes their JSON schemas to schema/answers.json.
 */
import type { BucketRace } from '../core/bucket-race.ts';
import type { ErrorRecord } from '../errors.ts';
import type {
  Alert,
  ConfigReview,
  DetectionStatus,
  DrainedModule,
  EventRecord,
  ModuleStatus,
  NodeStatus,
  Prepared,
  RunningService,
  TimingRow,
  VerifyStatus,
} from '../contract/agent.ts';
import type {
  AlertList,
  Attempt,
  ChannelSettings,
  ChannelTest,
  SettingChanged,
} from '../contract/alert-delivery.ts';
import type { Backup, BackupProof, BackupSetup } from '../contract/backup.ts';
import type { Deployed } from '../contract/deployment.ts';
import type {
  Protected,
  ProtectPlan,
  ProtectProgress,
  RunningGuest,
  Unprotected,
} from '../contract/protect.ts';
import type { Synced } from '../contract/sync.ts';
import type { Protection, RiskList } from '../contract/protection.ts';
import type { RestorePlan, RestoreStatus } from '../contract/backup-restore.ts';
import type { EvacuationPlan, ExplainedDrill } from '../contract/planned-work.ts';
import type { UsedFiles } from '../contract/observation.ts';
import type { UpgradeStatus } from '../contract/upgrade.ts';
import type { ModuleUpdate } from '../contract/module-update.ts';
import type { BundlePart, TimedCheckup } from '../contract/doctor.ts';
import type { ServerTrace } from '../contract/trace.ts';
import type { Changed } from './changed.ts';
import type { ClusterCheck, ClusterStatus, IssuedToken } from '../client/client.ts';
import type { JoinAnswer } from '../cluster/membership/node-allocation.ts';
import type { ConsoleState } from '../cluster/users/merge.ts';
import type { WitnessAnswer } from '../cluster/membership/witness-join.ts';
import type { ConsoleAccess, OidcAccess } from '../contract/answers/access.ts';
import type { AuditRecord } from '../contract/answers/audit.ts';
import type {
  ArbiterAnswer,
  FilledForm,
  FormerConfiguration,
  ModuleConfiguration,
  NextStep,
  PrerequisitesAnswer,
  SchemaElement,
  Template,
  TogetherAnswer,
  WitnessTest,
} from '../contract/answers/configuration.ts';
import type {
  AddressTraffic,
  History,
  QuarantineView,
  RoleChange,
  ScriptRun,
  Takeover,
  Usage,
} from './history-answers.ts';
import type { Operation, Preview } from '../contract/answers/operation.ts';
import type { Overview, ServerSummary, ServerView } from '../contract/answers/overview.ts';
import type { ConsoleCertificate, Invitation, Person, Spread } from '../contract/answers/users.ts';
import type { KeyReport, KeysStatus, PreparedKey } from '../contract/answers/keys.ts';
import type { IssuedReader, Reader } from '../contract/answers/readers.ts';
import type {
  AuthorityStatus,
  Removal,
  RenameView,
  Renaming,
} from '../contract/answers/servers.ts';
import type { WatchedService } from '../contract/answers/watched.ts';

/** The agent answers. */
export interface Health {
  readonly ok: true;
}

/** The answer to the order to replace the agent. */
export interface AgentReplacement {
  /** False if the installed agent is running already. Otherwise, this one ends at the next good moment. */
  readonly replaces: boolean;
}

/** A module after an order. */
export interface ChangedModule extends ModuleStatus, Changed {}

/** A module after `drain`. */
export interface ChangedDrain extends DrainedModule, Changed {}

/** The cluster after a change of its cluster.xml. */
export interface ChangedCluster extends ClusterStatus, Changed {
  /** What the tests of a bucket have shown, if one was set as the arbiter. */
  readonly warnings?: readonly ErrorRecord[];
}

/** A configuration that was in force before. */
export interface FormerText extends FormerConfiguration {
  readonly xml: string;
}

/** The certificate of the console after it was replaced. */
export interface ReplacedCertificate extends ConsoleCertificate, Spread {}

/** The files that were copied out of the quarantine. */
export interface RestoredFiles {
  readonly restored: readonly string[];
}

/** The body of every answer with a status of 400 or higher. */
export interface ErrorAnswer {
  readonly error: ErrorRecord;
}

/** The records that a reader of the event stream has missed and that the journal no longer has. */
export interface EventGap {
  /** The last record that the reader has. */
  readonly after: number;
  /** The oldest record that the journal still has. */
  readonly before: number;
}

/** The data of the events of `/events/stream`, by the name of the event. */
export interface EventStream {
  /** A record of the journal. The event has no name, and its id is `seq`. */
  readonly message: EventRecord;
  readonly gap: EventGap;
}

/** A sign that the connection still works. */
export interface Alive {
  readonly wallMs: number;
}

/** The data of the events of `/summary/stream`, by the name of the event. */
export interface SummaryStream {
  readonly summary: ServerSummary;
  readonly alive: Alive;
}

/** The data of the events of `/cluster/overview/stream`, by the name of the event. */
export interface OverviewStream {
  /** Always the first event. */
  readonly overview: Overview;
  /** A server whose summary or error has changed. */
  readonly server: ServerView;
  readonly alive: Alive;
}

/** Answers in JSON. */
export interface JsonAnswers {
  readonly null: null;
  readonly 'string[]': readonly string[];
  readonly 'AddressTraffic[]': readonly AddressTraffic[];
  readonly AgentReplacement: AgentReplacement;
  readonly Alert: Alert;
  readonly AlertList: AlertList;
  readonly 'Attempt[]': readonly Attempt[];
  readonly 'ChannelTest[]': readonly ChannelTest[];
  readonly ChannelSettings: ChannelSettings;
  readonly SettingChanged: SettingChanged;
  readonly WitnessTest: WitnessTest;
  readonly EvacuationPlan: EvacuationPlan;
  readonly RestorePlan: RestorePlan;
  readonly RestoreStatus: RestoreStatus;
  readonly 'RestoreStatus[]': readonly RestoreStatus[];
  readonly ExplainedDrill: ExplainedDrill;
  readonly 'ExplainedDrill[]': readonly ExplainedDrill[];
  readonly ArbiterAnswer: ArbiterAnswer;
  readonly 'AuditRecord[]': readonly AuditRecord[];
  readonly AuthorityStatus: AuthorityStatus;
  readonly KeyReport: KeyReport;
  readonly KeysStatus: KeysStatus;
  readonly PreparedKey: PreparedKey;
  readonly Backup: Backup;
  readonly 'Backup[]': readonly Backup[];
  readonly BackupProof: BackupProof;
  readonly BackupSetup: BackupSetup;
  readonly BundlePart: BundlePart;
  readonly TimedCheckup: TimedCheckup;
  readonly ServerTrace: ServerTrace;
  readonly Removal: Removal;
  readonly RenameView: RenameView;
  readonly Renaming: Renaming;
  readonly BucketRace: BucketRace;
  readonly ChangedCluster: ChangedCluster;
  readonly ChangedDrain: ChangedDrain;
  readonly ChangedModule: ChangedModule;
  readonly ClusterCheck: ClusterCheck;
  readonly ClusterStatus: ClusterStatus;
  readonly ConfigReview: ConfigReview;
  readonly ConsoleCertificate: ConsoleCertificate;
  readonly ConsoleState: ConsoleState;
  readonly DetectionStatus: DetectionStatus;
  readonly ErrorAnswer: ErrorAnswer;
  readonly 'ErrorRecord[]': readonly ErrorRecord[];
  readonly 'EventRecord[]': readonly EventRecord[];
  readonly FilledForm: FilledForm;
  readonly FormerText: FormerText;
  readonly Health: Health;
  readonly History: History;
  readonly Usage: Usage;
  readonly Invitation: Invitation;
  readonly IssuedReader: IssuedReader;
  readonly IssuedToken: IssuedToken;
  readonly JoinAnswer: JoinAnswer;
  readonly ModuleConfiguration: ModuleConfiguration;
  readonly ModuleStatus: ModuleStatus;
  readonly 'ModuleStatus[]': readonly ModuleStatus[];
  readonly ModuleUpdate: ModuleUpdate;
  readonly NextStep: NextStep;
  readonly NodeStatus: NodeStatus;
  readonly 'OidcAccess | null': OidcAccess | null;
  readonly OpenApiDocument: Readonly<Record<string, unknown>>;
  readonly Operation: Operation;
  readonly 'Operation[]': readonly Operation[];
  readonly Overview: Overview;
  readonly 'Person[]': readonly Person[];
  readonly Prepared: Prepared;
  readonly PrerequisitesAnswer: PrerequisitesAnswer;
  readonly Preview: Preview;
  readonly 'QuarantineView[]': readonly QuarantineView[];
  readonly 'Reader[]': readonly Reader[];
  readonly ReplacedCertificate: ReplacedCertificate;
  readonly RestoredFiles: RestoredFiles;
  readonly 'RoleChange | null': RoleChange | null;
  readonly 'RunningService[]': readonly RunningService[];
  readonly SchemaElement: SchemaElement;
  readonly ScriptRun: ScriptRun;
  readonly 'ScriptRun[]': readonly ScriptRun[];
  readonly ServerSummary: ServerSummary;
  readonly Spread: Spread;
  readonly 'Takeover[]': readonly Takeover[];
  readonly 'Template[]': readonly Template[];
  readonly 'TimingRow[]': readonly TimingRow[];
  readonly Deployed: Deployed;
  readonly TogetherAnswer: TogetherAnswer;
  readonly UpgradeStatus: UpgradeStatus;
  readonly Protected: Protected;
  readonly ProtectPlan: ProtectPlan;
  readonly 'ProtectProgress[]': readonly ProtectProgress[];
  readonly 'RunningGuest[]': readonly RunningGuest[];
  readonly ProtectStep: Readonly<Record<string, unknown>>;
  readonly Synced: Synced;
  readonly Unprotected: Unprotected;
  readonly Protection: Protection;
  readonly RiskList: RiskList;
  readonly UsedFiles: UsedFiles;
  readonly VerifyStatus: VerifyStatus;
  readonly WatchedService: WatchedService;
  readonly WitnessAnswer: WitnessAnswer;
}

/** Server-sent events, each with data in JSON. */
export interface StreamAnswers {
  readonly EventStream: EventStream;
  readonly SummaryStream: SummaryStream;
  readonly OverviewStream: OverviewStream;
}

/** Answers that are not JSON. */
export interface FileAnswers {
  readonly archive: Uint8Array;
  readonly metrics: string;
  readonly xml: string;
}

/** Answers to the console's process, which the OpenAPI document does not describe. */
export interface PrivateAnswers {
  readonly 'ConsoleAccess | null': ConsoleAccess | null;
}

/** What tools/docs-answers.mjs writes the schemas of. */
export type DescribedAnswers = JsonAnswers & StreamAnswers;
