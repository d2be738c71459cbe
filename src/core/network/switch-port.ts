/**
 * Decides whether the switch port of a device is dead although its link is up. Each server surveys
 * its neighbours on the device, and compares the result with those of its peers, which arrive over
 * another network. A server judges only itself. See docs/decisions/a-dead-port-is-a-lost-link.md.
 */

/** Whom a server has lost: nobody that matters, all of its routers, or everybody. */
export type Loss = 'none' | 'routers' | 'all';

export type PortVerdict =
  | 'ok'
  /** Clients may be cut off, but no other server is known to do better. */
  | 'suspect'
  /** The servers have lost each other, and there is no third party to tell whose fault it is. */
  | 'partition'
  | 'dead';

/** What a server tells its peers about a device. Neighbours are named by their addresses. */
export interface PortReport {
  readonly addr: string | null;
  readonly reached: readonly string[];
  /** The neighbours that have answered before, and are silent now. */
  readonly lost: readonly string[];
  /** The running servers whose heartbeats arrive on this device, and those whose do not. */
  readonly heard: readonly number[];
  readonly unheard: readonly number[];
  readonly loss: Loss;
  readonly verdict: PortVerdict;
  /** When the survey ended, by the sender's clock. */
  readonly atMs: number;
  /** The `atMs` of each peer's report when the survey began. It proves which came first. */
  readonly after: Readonly<Record<number, number>>;
}

export interface PeerReport extends PortReport {
  readonly node: number;
}

export interface Answer {
  readonly addr: string;
  readonly isRouter: boolean;
  /** Whether it has answered by ARP or neighbour discovery. */
  readonly resolves: boolean;
  /** Whether it has answered a ping; null if none was sent. */
  readonly echoes: boolean | null;
}

export interface Survey extends Pick<PortReport, 'addr' | 'heard' | 'unheard' | 'atMs'> {
  readonly me: number;
  readonly answers: readonly Answer[];
  /** When the first question was asked. Without it, the answers are taken to be as new as `atMs`. */
  readonly beganMs?: number;
  /** The reports of the running peers, as they were known before the first question. */
  readonly peers: readonly PeerReport[];
}

export interface PortState {
  readonly report: PortReport;
  /** The neighbours that have ever answered, and those of them that usually answer pings. */
  readonly known: readonly string[];
  readonly echoing: readonly string[];
  /** The peers to which a dead port leaves the clients. */
  readonly better: readonly number[];
  /** When `report.loss` last changed. */
  readonly sinceMs: number;
  /** Until when the peers may merely be the first to recover from a common outage. */
  readonly commonUntilMs: number;
  /** Since when clients may be cut off; null if nothing suggests that. */
  readonly doubtMs: number | null;
  /** When the port was last found dead, and how long it must work before it is trusted again. */
  readonly deadMs: number;
  readonly holdMs: number;
}

export const portTiming = {
  /** About how long it takes to notice a loss. */
  noticeMs: 500,
  /** How long it must then last before anything moves. */
  confirmMs: 500,
  /** The same if only routers are lost, because they give ARP a low priority. */
  confirmRoutersMs: 3000,
  /** How much of a survey counts towards that. In the rest of it, the agent may have stalled. */
  surveyMs: 150,
  /** The ports of a switch that has restarted do not all begin to forward at the same moment. */
  commonMs: 3000,
  /** A peer's report is evidence for this long. */
  freshMs: 3000,
  suspectMs: 2500,
  /** The hold-down time doubles with each failure that follows another within `forgiveMs`. */
  holdMs: 10_000,
  holdMaxMs: 160_000,
  forgiveMs: 600_000,
} as const;

/** The simulator removes each of these in turn, and must then find a needless move. */
export const portRules = {
  /** Silence counts only if something other than the server's own prober confirms it. */
  needsSecondOpinion: true,
  /** A peer's survey counts only if it began after the loss. */
  needsFreshReport: true,
  /** A loss lasts only as long as questions go unanswered, however late the agent reads the results. */
  discountsStalls: true,
  /** A peer is better only if a third party answers it. */
  needsThirdParty: true,
  waitsAfterCommonOutage: true,
  holdsDown: true,
};
export type PortRules = Readonly<typeof portRules>;

const knownMax = 256;

export const portInit: PortState = {
  report: {
    addr: null,
    reached: [],
    lost: [],
    heard: [],
    unheard: [],
    loss: 'none',
    verdict: 'ok',
    atMs: 0,
    after: {},
  },
  known: [],
  echoing: [],
  better: [],
  sinceMs: 0,
  commonUntilMs: 0,
  doubtMs: null,
  deadMs: 0,
  holdMs: 0,
};

/** Returns the state of a device that has lost its link, which says all there is to say. */
export function withoutLink({ known, echoing, deadMs, holdMs }: PortState): PortState {
  return { ...portInit, known, echoing, deadMs, holdMs };
}

export const hasLost = ({ lost }: PortReport, { addr }: Pick<PortReport, 'addr'>): boolean =>
  addr !== null && lost.includes(addr);

/**
 * Returns true if heartbeats are missing on the device, in either direction. Only then does an
 * unanswered ping count: together, they reveal a firewall that passes nothing but ARP.
 */
export function missesHeartbeats(survey: Pick<Survey, 'me' | 'unheard' | 'peers'>): boolean {
  return survey.unheard.length > 0 || survey.peers.some((one) => one.unheard.includes(survey.me));
}

/** Returns true if this server or a peer needs further surveys. */
export function isUnsettled({ report }: PortState, peers: readonly PeerReport[]): boolean {
  if (report.loss !== 'none' || report.verdict !== 'ok') return true;
  return peers.some((one) => one.loss !== 'none' || hasLost(report, one) || hasLost(one, report));
}

export function portStep(
  before: PortState,
  survey: Survey,
  rules: PortRules = portRules,
): PortState {
  const state = observe(before, survey);
  const { atMs, me } = survey;
  const fromMs = Math.max(state.sinceMs, atMs - portTiming.freshMs);
  const fresh = survey.peers.filter(
    ({ after }) => (after[me] ?? -1) >= fromMs || !rules.needsFreshReport,
  );
  const better = fresh.filter((peer) => isBetter(peer, state.report, survey, rules));
  const nodes = better.map(({ node }) => node);
  if (before.report.verdict === 'dead') return recover(state, survey, nodes, rules);
  const isSure = isConfirmed(state, survey, fresh, rules);
  if (isSure && better.length > 0 && atMs >= state.commonUntilMs) return condemn(state, nodes);

  const { loss } = state.report;
  const isCommon = loss !== 'none' && better.length === 0 && fresh.some((one) => one.loss === loss);
  const waits = isCommon && rules.waitsAfterCommonOutage;
  const commonUntilMs = waits ? atMs + portTiming.commonMs : state.commonUntilMs;
  const doubtMs = isInDoubt(state.report, survey) ? (state.doubtMs ?? atMs) : null;
  const next = { ...state, commonUntilMs, doubtMs };
  // A partition outlasts a peer's agent that stalls or restarts.
  const lasts = before.report.verdict === 'partition' && loss === 'all';
  if (lasts || (isSure && isPartition(state.report, fresh))) return judged(next, 'partition');
  return judged(next, atMs - (doubtMs ?? atMs) >= portTiming.suspectMs ? 'suspect' : 'ok');
}

function judged(state: PortState, verdict: PortVerdict): PortState {
  return { ...state, report: { ...state.report, verdict } };
}

const addrsOf = (answers: readonly Answer[]): string[] => answers.map(({ addr }) => addr);

/** Takes in the answers, and leaves the verdict as it was. */
function observe(state: PortState, survey: Survey): PortState {
  const { addr, answers, heard, unheard, atMs, peers } = survey;
  const needsEcho = missesHeartbeats(survey);
  // Pings from another address may take another way.
  const echoed = addr === (state.report.addr ?? addr) ? state.echoing : [];
  const isFiltered = (one: Answer) =>
    needsEcho && one.echoes === false && echoed.includes(one.addr);
  const reached = addrsOf(answers.filter((one) => one.resolves && !isFiltered(one)));
  const silent = addrsOf(answers).filter((one) => !reached.includes(one));
  const lost = silent.filter((one) => state.known.includes(one));
  const mute = needsEcho ? [] : addrsOf(answers.filter((one) => one.echoes === false));
  const echoing = [...echoed, ...addrsOf(answers.filter((one) => one.echoes === true))];
  const after = Object.fromEntries(peers.map((peer) => [peer.node, peer.atMs]));
  const found = { ...state.report, addr, reached, lost, heard, unheard, atMs, after };
  const loss = lossOf(found, survey);
  return {
    ...state,
    report: { ...found, loss },
    known: [...new Set([...state.known, ...reached])].slice(-knownMax),
    echoing: [...new Set(echoing)].filter((one) => !mute.includes(one)).slice(-knownMax),
    sinceMs: loss === state.report.loss ? state.sinceMs : atMs,
  };
}

/** Returns the routers that have fallen silent, unless another one still answers. */
function lostRouters({ reached, lost }: PortReport, { answers }: Survey): readonly string[] {
  const routers = addrsOf(answers.filter(({ isRouter }) => isRouter));
  if (routers.some((addr) => reached.includes(addr))) return [];
  return routers.filter((addr) => lost.includes(addr));
}

function lossOf(own: PortReport, survey: Survey): Loss {
  if (own.reached.length > 0) return lostRouters(own, survey).length > 0 ? 'routers' : 'none';
  // A server that has booted with a dead port misses nobody, but its peers know better.
  const knowsBetter = (peer: PeerReport): boolean =>
    hasLost(peer, own) ||
    (missesHeartbeats(survey) && survey.answers.some(({ addr }) => peer.reached.includes(addr)));
  return own.lost.length > 0 || survey.peers.some(knowsBetter) ? 'all' : 'none';
}

function isBetter(peer: PeerReport, own: PortReport, survey: Survey, rules: PortRules): boolean {
  if (own.loss === 'none') return false;
  if (!rules.needsThirdParty) return true;
  if (own.loss === 'all') return peer.reached.some((addr) => addr !== own.addr);
  return lostRouters(own, survey).some((addr) => peer.reached.includes(addr));
}

/** Returns true if the loss has lasted, and cannot be a fault of the prober. */
function isConfirmed(
  { report, sinceMs }: PortState,
  survey: Survey,
  fresh: readonly PeerReport[],
  rules: PortRules,
): boolean {
  const beganMs = (rules.discountsStalls ? survey.beganMs : undefined) ?? report.atMs;
  const lastedMs = Math.min(report.atMs, beganMs + portTiming.surveyMs) - sinceMs;
  if (report.loss === 'none' || lastedMs < portTiming.confirmMs) return false;
  if (!rules.needsSecondOpinion) return true;
  const isMissed = fresh.some((peer) => hasLost(peer, report)) || missesHeartbeats(survey);
  // Here, the other answers show that the prober works.
  if (report.loss === 'routers') return isMissed || lastedMs >= portTiming.confirmRoutersMs;
  const isInTouch = (peer: PeerReport): boolean =>
    (report.addr !== null && peer.reached.includes(report.addr)) ||
    (report.heard.includes(peer.node) && peer.heard.includes(survey.me));
  return isMissed && !fresh.some(isInTouch);
}

/** If a third party has vanished as well, the whole network has failed, which is no partition. */
function isPartition(own: PortReport, fresh: readonly PeerReport[]): boolean {
  const servers = [own, ...fresh];
  const isServer = (addr: string): boolean => servers.some((one) => one.addr === addr);
  return fresh.length > 0 && servers.every((one) => one.loss === 'all' && one.lost.every(isServer));
}

function isInDoubt(own: PortReport, survey: Survey): boolean {
  const isUnexplained = (peer: PeerReport): boolean =>
    hasLost(own, peer) &&
    (peer.verdict !== 'dead' || own.loss === 'all') &&
    !peer.reached.some((addr) => own.reached.includes(addr));
  return lostRouters(own, survey).length > 0 || survey.peers.some(isUnexplained);
}

function condemn(state: PortState, better: readonly number[]): PortState {
  const { atMs } = state.report;
  const doubledMs = atMs - state.deadMs < portTiming.forgiveMs ? 2 * state.holdMs : 0;
  const holdMs = Math.min(Math.max(doubledMs, portTiming.holdMs), portTiming.holdMaxMs);
  return judged({ ...state, better, holdMs, deadMs: atMs, doubtMs: null }, 'dead');
}

/** A dead port is trusted again after its hold-down time, or as soon as no peer does better. */
function recover(
  state: PortState,
  { atMs, peers }: Survey,
  betterNow: readonly number[],
  rules: PortRules,
): PortState {
  const { loss } = state.report;
  if (loss === 'all' || betterNow.length > 0) {
    return { ...state, deadMs: atMs, better: [...new Set([...state.better, ...betterNow])] };
  }
  const worse = peers.filter((peer) => peer.loss !== 'none' && peer.loss !== loss);
  const better = state.better.filter((node) => !worse.some((peer) => peer.node === node));
  const isHeld = rules.holdsDown && better.length > 0 && atMs - state.deadMs < state.holdMs;
  if (isHeld) return { ...state, better };
  if (loss === 'none') return judged({ ...state, better: [] }, 'ok');
  return judged({ ...state, better: [], doubtMs: atMs - portTiming.suspectMs }, 'suspect');
}
