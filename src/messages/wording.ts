/** Turns reasons into English. Those with a hint have their sentence in the registry of errors, and all others here. */
import { agentErrors } from '../errors/agent.ts';
import { attachmentErrors } from '../errors/attachments.ts';
import { inspectionErrors } from '../errors/inspection.ts';
import { observationErrors } from '../errors/observation.ts';
import { liveDrillReasons } from '../errors/drill.ts';
import { mirrorErrors } from '../errors/mirror.ts';
import { pathErrors } from '../errors/path.ts';
import { tunnelErrors } from '../errors/tunnel.ts';
import { refusalErrors } from '../errors/refusal.ts';
import { rehearsalErrors } from '../errors/rehearsal.ts';
import { routeRisks } from '../errors/route.ts';
import type { EventData, Report } from './events.ts';
import { asReason, type Reason, type Why } from './reason.ts';

const phrases = {
  text: '{text}',
  detail: '{reason}: {detail}',
  // Phases, and why they change.
  mirrorPhase: '{was} ({wasReady}) {from} -> {state} ({readiness}) {to}: {reason}',
  modulePhase: '{was}({wasReady}) {from} -> {state}({readiness}) {to}: {reason}',
  scriptDone: '{script} is done',
  interrupted: 'it was interrupted',
  engineOpen: 'the engine is open',
  engineEnded: 'the engine has ended',
  answers: 'the application answers',
  answersEarly: 'the application answers; the virtual IP opens when the lease of {node} has ended',
  allowed: 'nothing forbids it any more',
  granted: 'epoch {epoch} granted, after {after}',
  grantedFirst: 'epoch {epoch} granted, after none',
  follows: '{node} is {state} in epoch {epoch}',
  mayLeave: '{action}: {node} continues without it',
  leaseExpired: 'the lease expired',
  failoverIsOff: 'Failover-off configured',
  handsOver: 'handing over to {node}: {reason}',
  swapsHome: 'Transition SWAP from defaultprim',
  // Risks.
  absent: 'absent',
  unitTrait: 'the unit {unit}',
  accountTrait: 'the user and group number of {user}',
  fileTrait: 'the file {path}',
  directoryTrait: 'the directory {path}',
  firewallTrait: 'the firewall for port {port} of {addr}',
  notRehearsed: 'the application has neither run nor been rehearsed there',
  setupChanged: 'its packages or the configuration have changed since the last proof',
  stoppedEverywhere: 'the module is stopped',
  nobodyReady: 'the application is not ready anywhere',
  nobodyHolds: 'none of them has its virtual IP',
  probesFail: 'the probes of its virtual IP fail',
  // Path probes.
  probeAnswered: '{node} answers {request} from {observer} at port {port} of {addr}',
  probeAccepted: '{node} accepts connections from {observer} at port {port} of {addr}',
  probeReached: '{node} is reached by {observer} at {addr}, where no TCP port is known',
  probeDatagram: '{node} replies to {observer} from UDP port {port} of {addr}',
  probeListening:
    '{node} listens on UDP port {port} of {addr}, and {observer} reaches that address',
  probeProxied: 'the proxy in front of {node} serves {observer} at {addr}',
  probeSilent: 'there is no reply',
  probeRefused: 'the connection is refused',
  routeGone: 'no route leads there any more',
  routerQuiet: 'it has stopped answering pings',
  routerSilent: 'it does not answer ARP, or the server has a wrong entry for it',
  noObserver: 'no other server is available for that',
  observerBlind: '{observer} has no way to that address',
  // Checks and rules.
  rule: '{label}: {reason}',
  ruleResource: '{resource} is down, {reason}',
  cannotSwap: '{label} would swap, but {reason}',
  checkDown: '{resource} is down: {reason}',
  checkOpen: '{resource} has no result: {reason}',
  checkSilent: '{resource} has not reported anything yet',
  checksSilent: 'the checks have not reported anything yet',
  awaitsFirstAnswer: 'waiting for the first answer of the application',
  awaitsNextAnswer: 'waiting for the application to answer: {reason}',
  notReady: 'the application is alive but not ready: {reason}',
  startLimit: 'no answer within {seconds} s of its start',
  maxloop: 'maxloop: {count} automatic actions within {seconds} s',
  evacuated: 'this server is evacuated until you run `holdfast evacuate --undo {node}`',
  halfEvacuated: 'the evacuation was interrupted: repeat `holdfast evacuate {node}`, or add --undo',
  leftStopped: 'it was stopped after a failure: {reason}',
  // This server.
  ownState: 'it is {state} ({readiness})',
  stopped: 'it is stopped',
  stopping: 'it is being stopped',
  notRunning: 'its application is not running',
  notServing: 'this server is not serving as primary',
  onlyForRules: 'only a check or a rule can order it',
  notForRules: 'rules cannot order it',
  takesNoPart: 'this server takes no part: {reason}',
  serverWaits: 'this server is {reason}',
  noLink: 'no link on {devices}',
  noSession: 'no steady BGP session',
  noOffer: 'no working health port or route',
  failedMonitors: 'a failure of {monitors}',
  noSpace: 'a full disk',
  deadPort: 'a dead switch port on {devices}',
  lacksLink: 'it has {reason}',
  copyBroken: 'its copy has failed',
  copyOld: 'has a copy of epoch {epoch}',
  copyMissing: 'has no copy',
  copyState: 'has a copy that is {copy}',
  forceDiscards: '{reason}; `primforce` would discard changes that only the other server has',
  otherDirectory: '{dir} is not the directory that this copy was in',
  unsuitableDirectory: 'the file system of {dir} does not support {reason}',
  linkedDirectories: 'two replicated directories share a file: {reason}',
  // The other server of a mirror.
  peerState: '{node} is {state}',
  peerSilent: '{node} is silent on all networks',
  peerDeaf: '{node} does not hear this server',
  peerUnreachable: '{node} cannot be reached',
  peerHangs: 'the agent of {node} hangs',
  peerEnded: 'the agent of {node} has ended, so it gets no head start',
  peerLeaving: '{node} is leaving',
  peerReleased: '{node} ended its service cleanly',
  peerStalled: '{node} cannot write: {reason}',
  peerLacksLink: '{node} has {reason}',
  peerRefuses: '{node} would not become primary: {reason}',
  peerOutdated: 'the copy of {node} is not up to date',
  peerResyncs: '{node} is being brought up to date',
  streamLost: 'the connection to the engine of {node} is lost',
  streamLostEarly: 'the connection to the engine of {node} was lost before the register named it',
  streamLeft: 'the engine of {node} has left',
  primaryOpen: '{node} is ready as primary',
  primaryClosed: '{node} is not ready as primary',
  primaryEnded: '{node} has ended its service',
  primaryLinkless: '{node} had {reason}',
  // Manual mirrors.
  manualPhase: '{from} -> {to}: {state} ({readiness}), {reason}',
  awaitsPeer:
    'waiting for {node}{detail}: run `holdfast second -m {module}` there, or `holdfast prim -m {module} --alone` here',
  gateFails: 'its health gate fails',
  copyUnwritable: 'this copy has failed: its journal or its directory could not be written',
  engineRestarts: 'the replication engine is being restarted',
  mountsGone: 'the replication engine has ended, and its mounts with it',
  closedUncleanly: 'the directories were not closed cleanly: {reason}',
  resyncing: 'this copy is being brought up to date by {node}',
  secondaryAway: '{node} is not connected{detail}: synchronous writes are waiting',
  secondaryStalled:
    '{node} does not answer; if writes hang, bring it back, or run `holdfast prim -m {module} --alone` here',
  primaryAway: '{node} is not connected{detail}: this copy may be outdated',
  distantForced: 'it was a distant copy, and was forced to be primary; {reason}',
  aloneByOrder: 'continues alone from epoch {epoch} on, by order',
  rolesAreManual: 'only an operator changes the roles of a manual mirror',
  wasStopped: 'it was stopped',
  // The arbiter and its register.
  arbiterBack: 'the arbiter answers again',
  arbiterUnusable: 'the arbiter cannot be used: {reason}',
  registerEmpty: 'is empty, but this server knows epoch {epoch}',
  registerAbandoned: 'is an abandoned one (number {own}, the newest is {newest})',
  registerOutdated: 'is outdated: it has epoch {epoch}, but this server knows epoch {known}',
  registerChanged: 'was changed by a third party in epoch {epoch}',
  registerUnwritten: 'it has not been told yet that this server is primary',
  registerSaysSo: 'the register says so',
  registerNamesMe: 'the register names this server',
  newRecord: 'epoch {epoch}: {node}; in sync: {members}',
  alone: 'continues alone from epoch {epoch} on: {reason}',
  joined: '{node} is in sync from epoch {epoch} on',
  agreed: '{node} agrees that this server serves without the arbiter',
  accepted: 'agrees that {node} serves without the arbiter',
  handedBack: '{node} may take over again, because nothing was written here',
} as const;

const errors = () => ({
  ...refusalErrors,
  ...rehearsalErrors,
  ...liveDrillReasons,
  'HF-AGENT-014': agentErrors['HF-AGENT-014'],
  'HF-AGENT-015': agentErrors['HF-AGENT-015'],
  'HF-AGENT-028': agentErrors['HF-AGENT-028'],
  'HF-AGENT-030': agentErrors['HF-AGENT-030'],
  'HF-AGENT-031': agentErrors['HF-AGENT-031'],
  'HF-MIRROR-016': mirrorErrors['HF-MIRROR-016'],
  'HF-MIRROR-017': mirrorErrors['HF-MIRROR-017'],
  'HF-MIRROR-018': mirrorErrors['HF-MIRROR-018'],
  'HF-MIRROR-031': mirrorErrors['HF-MIRROR-031'],
  'HF-MIRROR-044': mirrorErrors['HF-MIRROR-044'],
  'HF-MIRROR-051': mirrorErrors['HF-MIRROR-051'],
  'HF-MIRROR-052': mirrorErrors['HF-MIRROR-052'],
  'HF-MIRROR-056': mirrorErrors['HF-MIRROR-056'],
  'HF-MIRROR-060': mirrorErrors['HF-MIRROR-060'],
  'HF-MIRROR-061': mirrorErrors['HF-MIRROR-061'],
  'HF-MIRROR-062': mirrorErrors['HF-MIRROR-062'],
  'HF-MIRROR-064': mirrorErrors['HF-MIRROR-064'],
  ...attachmentErrors,
  ...inspectionErrors,
  ...observationErrors,
  ...pathErrors,
  ...routeRisks,
  ...tunnelErrors,
  'HF-AGENT-026': agentErrors['HF-AGENT-026'],
  'HF-AGENT-027': agentErrors['HF-AGENT-027'],
});

type Errors = ReturnType<typeof errors>;
export type Wording = typeof phrases & { [Code in keyof Errors]: Errors[Code]['sentence'] };

function allWording(): Map<string, string> {
  const sentences = Object.entries(errors()).map(
    ([code, { sentence }]) => [code, sentence] as const,
  );
  return new Map<string, string>([...sentences, ...Object.entries(phrases)]);
}

/** The sentence of each code. The annotation keeps it out of the console's bundle. */
export const wording = /* @__PURE__ */ allWording();

/** Each sentence that has been used, divided at its placeholders. */
const divided = new Map<string, readonly string[]>();

export function sentenceOf(why: Reason['values'][string]): string {
  if (typeof why !== 'object') return String(why);
  const sentence = wording.get(why.code) ?? why.code;
  let parts = divided.get(sentence);
  if (parts === undefined) divided.set(sentence, (parts = sentence.split(/\{(\w+)\}/)));
  return parts.reduce(
    (text, part, at) => text + (at % 2 === 0 ? part : sentenceOf(why.values[part] ?? '')),
  );
}

/** Returns the fields `why` and `reasons` of a status. */
export const whyFields = (all: readonly Why[]): { why: string[]; reasons: Reason[] } => ({
  why: all.map(sentenceOf),
  reasons: all.map(asReason),
});

/** Returns the text and the data with which the report of a state machine stands in the journal. */
export function journalFields({ record, message, data }: Report<string>): [string, EventData] {
  const because = asReason(message);
  const fields: Record<string, unknown> =
    because.code in phrases ? { ...data } : { code: because.code, ...data };
  for (const name of ['why', 'cause', 'by'])
    if (name in data) fields[name] = sentenceOf(data[name] as Why);
  return [
    sentenceOf(message),
    record === 'refusal' ? { ...fields, event: 'refusal', because } : fields,
  ];
}
