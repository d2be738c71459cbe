/** Formats the status of a node and of a module as text. */
import { type EngineStatus, engineStatus } from '../native/engine-status.ts';
import type {
  Alert,
  AutomaticStatus,
  BehindStatus,
  CardsStatus,
  DistantStatus,
  FarmStatus,
  GroupStatus,
  ModuleStatus,
  NodeStatus,
  PeerStatus,
  ReplicaStatus,
  VolumeStatus,
} from '../contract/agent.ts';
import type { Incident } from '../contract/incident.ts';
import type { Protection } from '../contract/protection.ts';
import type { FloatStatus } from '../contract/float.ts';
import { bucketCount } from '../core/farm/types.ts';
import type { RoleChange } from '../core/history/role-change.ts';
import { concerns, incidentText } from './alert-text.ts';
import { bytesText } from '../config/values.ts';
import { backupFacts, backupWorkText } from '../contract/backup-facts.ts';
import {
  operationText,
  progressText,
  type RunningOperation,
} from '../contract/running-operations.ts';
import { pairRows } from './pair-text.ts';
import { remediesText, risksText, verdictText } from './protection-text.ts';
import { releaseText } from './release-text.ts';
import { type Cell, duration, microseconds, plural, stateCell, table } from './format.ts';

type Row = readonly [string, string];

/**
 * Formats the share of one group: `33 %`, plus the number of buckets held only for old connections.
 */
function shareText(group: GroupStatus): string {
  const share = `${((100 * group.buckets) / bucketCount).toFixed(0)} %`;
  return group.holding === 0 ? share : `${share} (+${group.holding} held)`;
}

function sharesText(groups: readonly GroupStatus[]): string {
  const [first] = groups;
  if (groups.length === 1 && first !== undefined) return shareText(first);
  return groups.map((group) => `${group.name} ${shareText(group)}`).join(', ');
}

function servingText(farm: FarmStatus): string {
  if (farm.draining) return 'draining';
  return farm.serving ? 'yes' : 'no';
}

function roleText({ draining }: FarmStatus, { role }: FloatStatus): string {
  return draining && role === 'unfit' ? 'drained' : role;
}

function moduleRow(module: ModuleStatus): readonly Cell[] {
  const { farm } = module;
  const own = [module.name, module.mode, stateCell(module)];
  if (module.replica !== null || module.pair !== null)
    return [...own, openText(module), '', mirrorCell(module)];
  if (farm === null) return own;
  if (module.float !== undefined) {
    const { float } = module;
    return [
      ...own,
      roleText(farm, float),
      `on ${float.holder ?? 'no server'}`,
      farm.members.join(' '),
    ];
  }
  return [...own, servingText(farm), sharesText(farm.groups), farm.members.join(' ')];
}

/** Returns whether this server answers for the virtual IP of an automatic mirror. */
function openText({ pair }: ModuleStatus): string {
  const vip = pair?.vip ?? null;
  if (vip === null) return '';
  return vip.open && pair?.lease.held === true ? 'yes' : 'no';
}

function mirrorCell({ replica, pair }: ModuleStatus): string {
  if (replica === null && pair === null) return '';
  const other =
    replica === null
      ? `${pair?.peer.node} ${pair?.peer.state ?? 'not heard yet'}`
      : replicaCell(replica);
  // "failover off" is easily forgotten, and otherwise noticed only when a takeover fails to happen.
  return pair?.failover === false ? `${other}, failover off` : other;
}

/** Returns `with db2` or `db2 lost`, followed by each distant copy: `dr1 in sync`, `dr1 lost`. */
function replicaCell({ peer, peerState, alone, distant }: ReplicaStatus): string {
  const own =
    peerState === 'connected' ? `with ${peer}` : alone ? `without ${peer}` : `${peer} ${peerState}`;
  return [own, ...distant.map((copy) => `${copy.node} ${distantWord(copy)}`)].join(', ');
}

/** Returns `in sync`, `resync`, `lost`, `refused` and so on. */
function distantWord({ state, inSync }: DistantStatus): string {
  if (state === 'none') return 'unknown';
  return state !== 'connected' ? state : inSync ? 'in sync' : 'resync';
}

/** Returns `lacks 1.2 MiB, changes of the last 4 s` or `has all`. */
function lagText(bytes: number, ms: number, isKnown: boolean): string {
  if (isKnown && bytes === 0 && ms === 0) return 'has all';
  // The size of the missing changes may not be known yet, for example if the copy has never been
  // connected.
  const size = isKnown && bytes > 0 ? bytesText(bytes) : 'an unknown amount';
  return `lacks ${size}, changes of the last ${duration(ms)}`;
}

function distantRows(copy: DistantStatus): readonly Row[] {
  const { node, state, reason, resync, lagBytes, lagMs, diverted } = copy;
  const why = reason === '' ? '' : ` (${reason})`;
  if (state === 'none') return [['distant copy', `${node} not known`]];
  const lag = lagText(lagBytes, lagMs, copy.isKnown);
  const rows: Row[] = [['distant copy', `${node} ${distantWord(copy)}${why}; ${lag}`]];
  if (resync !== null && state === 'connected') {
    const kind = resyncKinds[resync.kind] ?? resync.kind;
    const left = `${bytesText(resync.leftBytes)} to go, ${bytesText(resync.bytesPerS)}/s`;
    rows.push(['', `${kind}: ${left}`]);
  }
  if (diverted > 0) rows.push(['', `${plural(diverted, 'change')} did not fit into its ring`]);
  return rows;
}

/** Returns `lacks 1.2 MiB, changes of the last 4 s, as db1 reported 12 s ago`. */
function behindText({ primary, isKnown, bytes, ms, ageMs }: BehindStatus): string {
  return `${lagText(bytes, ms, isKnown)}, as ${primary} reported ${duration(ageMs)} ago`;
}

function peerRow(peer: PeerStatus): readonly Cell[] {
  const reach = { silent: 'silent', heard: 'heard, does not hear us', both: 'ok', self: 'ok' };
  const lans = peer.lans.map((lan) =>
    lan.up ? `${lan.name} ${microseconds(lan.rttUs)}` : `${lan.name} DOWN`,
  );
  const config = peer.sameConfig === null ? 'unknown' : peer.sameConfig ? 'same' : 'DIFFERS';
  return [
    peer.node,
    {
      text: reach[peer.reach],
      readiness: { silent: 'NotReady', heard: 'Transient', both: 'Ready', self: 'Ready' }[
        peer.reach
      ] as 'NotReady' | 'Transient' | 'Ready',
    },
    lans.join(', '),
    peer.connected ? 'open' : 'closed',
    config,
  ];
}

function alertText(alert: Alert, nowMs: number): string {
  const age = duration(nowMs - alert.sinceWallMs);
  return `  ${alert.severity}, for ${age}: ${alert.message}\n`;
}

/** Leaves out the risks that only quote an alert, because the incidents show those. */
function withoutAlerts(
  protection: Protection | undefined,
  incidents: readonly Incident[] = [],
): Protection | undefined {
  if (protection === undefined || incidents.length === 0) return protection;
  const risks = protection.risks.filter(({ reason }) => reason.code !== 'HF-RISK-018');
  // What the proof covers would take the place of the risks, and read like one.
  const { coverage: _coverage, ...others } = protection;
  return risks.length === protection.risks.length ? protection : { ...others, risks };
}

const plannedText = ({ planned, message }: Alert): string => (planned ? `  ${message}\n` : '');

/** Lists the reasons why modules are not in their intended state, one per line. */
function whyText(modules: readonly ModuleStatus[]): string {
  return modules
    .flatMap((module) => module.why.map((reason) => `  ${module.name}: ${reason}\n`))
    .join('');
}

/** Returns whether a mirror's backups work, and what is under way. */
function backupText({ name, backup }: ModuleStatus, nowMs: number, hasHints = false): string {
  if (backup === undefined) return '';
  const facts = backupFacts(backup, nowMs, duration).flatMap(({ text, error }) => [
    error ? `${text}: ${error.message}` : text,
    ...(error && hasHints ? [`  ${error.code}: ${error.hint}`] : []),
  ]);
  const lines = [...facts, ...backup.work.map((work) => backupWorkText(work, bytesText))];
  const when = backup.everyMs === null ? 'on request' : `every ${duration(backup.everyMs)}`;
  const title = `backups of ${name} go to ${backup.repository} ${when}`;
  return titled(title, lines.map((line) => `  ${line}\n`).join(''));
}

function operationsText(operations: readonly RunningOperation[] = [], nowMs = Date.now()): string {
  const lines = operations.map((one) => {
    const by = one.by === '' ? '' : ` by ${one.by}`;
    const since = duration(Math.max(0, nowMs - one.startedWallMs));
    const progress = one.progress === null ? '' : `: ${progressText(one.progress)}`;
    return `  ${operationText(one)}, begun${by} ${since} ago${progress}\n`;
  });
  return titled('under way:', lines.join(''));
}

/** Returns the lines for a module that is older than its template. */
function updateText({ name, updateAvailable, unsafeScripts }: ModuleStatus): string {
  const danger = unsafeScripts
    ? `${name} has old scripts that work as root on its service's files\n`
    : '';
  if (updateAvailable === true)
    return `${danger}an update is available for ${name}: \`holdfast module update ${name} -H '*'\` applies it without a stop\n`;
  if (unsafeScripts === undefined) return '';
  return `${danger}you have edited ${unsafeScripts.join(', ')}: \`holdfast module update ${name} --dry-run\` shows what to take over\n`;
}

/** Joins the parts that are not empty, with an empty line between them. */
function parts(...texts: readonly string[]): string {
  return texts.filter((text) => text !== '').join('\n');
}

function titled(title: string, body: string): string {
  return body === '' ? '' : `${title}\n${body}`;
}

/**
 * Formats a node: a line about itself, then its modules, the reasons for their states, its peers
 * and its alerts.
 */
export function nodeText(status: NodeStatus, nowMs: number, color: boolean): string {
  const head =
    `${status.node}  holdfast ${status.version}  up ${duration(nowMs - status.startedWallMs)}` +
    `  cluster ${status.clusterSignature.slice(0, 8)}\n`;
  const modules = table(
    ['MODULE', 'MODE', 'STATE', 'SERVING', 'SHARE', 'MEMBERS'],
    status.modules.map(moduleRow),
    color,
  );
  const others = status.peers.filter((peer) => peer.reach !== 'self');
  const peers = table(
    ['PEER', 'HEARTBEATS', 'NETWORKS', 'CHANNEL', 'CONFIGURATION'],
    others.map(peerRow),
    color,
  );
  return parts(
    head + releaseText(status.node, status.release),
    ...(status.incidents ?? []).map((incident) => incidentText(incident, nowMs)),
    modules === '' ? 'no module is installed\n' : modules,
    status.modules
      .map(({ name, protection }) =>
        verdictText(name, withoutAlerts(protection, status.incidents), color),
      )
      .join(''),
    status.modules.map((module) => backupText(module, nowMs)).join(''),
    operationsText(status.operations, nowMs),
    titled('why:', whyText(status.modules)),
    status.modules.map(updateText).join(''),
    peers,
    status.incidents === undefined
      ? titled('alerts:', status.alerts.map((alert) => alertText(alert, nowMs)).join(''))
      : titled('planned:', status.alerts.map(plannedText).join('')),
  );
}

function farmRows(
  farm: FarmStatus,
  float: FloatStatus | undefined,
  detail: boolean,
): readonly Row[] {
  const leader = farm.leader === null ? '' : `, led by ${farm.leader}`;
  const hook = farm.hook === null ? 'no filter is loaded' : `${farm.hook} on ${farm.device ?? '?'}`;
  return [
    float
      ? ['role', `${roleText(farm, float)}, priority ${float.priority}`]
      : ['serving', servingText(farm)],
    ['view', `${farm.viewEpoch}${leader}: ${farm.members.join(' ')}`],
    ['addresses', farm.vips.join(' ') + (float ? ` on ${float.holder ?? 'no server'}` : '')],
    ['filter', hook],
    ...(detail || farm.hook === null ? farm.hookReasons : []).map(
      (reason) => ['', reason] as const,
    ),
    ...(float?.tracks ?? []).map(({ name, state }) => [`track ${name}`, state] as const),
    ...(float ? [] : farm.groups).map(
      (group) => [`group ${group.name}`, `${shareText(group)}, power ${group.power}`] as const,
    ),
  ];
}

/** Returns `10.0.0.100 on eth1 (eth0 no link, eth1)`, with all cards that the address can use. */
function cardsText({ addrs, device, cards }: CardsStatus): string {
  const all = cards.map((card) => `${card.device}${card.link ? '' : ' no link'}`).join(', ');
  const where = device === null ? 'on no network card' : `on ${device}`;
  return `${addrs.join(' ')} ${where}${cards.length > 1 ? ` (${all})` : ''}`;
}

const resyncKinds: Readonly<Record<string, string>> = {
  catch_up: 'sends what it missed, from memory',
  resume: 'continues where it stopped',
  dirty: 'sends what has changed meanwhile',
  roll_back: 'sends what has changed meanwhile, and rolls back what only the other server had',
  compare: 'compares everything by hash, because the changes are not known',
  first_copy: 'first copy',
};

const resyncSpeeds = { none: '', normal: '', hurry: '; it hurries', yield: '; it yields' };

/** Describes two copies of a mirror that are not the same yet. */
function apartRows(engine: EngineStatus, detail: boolean): readonly Row[] {
  const rows: Row[] = [];
  const { state, insync, undoBytes = 0, quarantined = 0, ringUsed = 0 } = engine;
  const { resync = 0, resyncKind = '', resyncSent, resyncLeft = 0, resyncRate = 0 } = engine;
  const { dirtyBytes = 0, dirtyFiles = 0, dirtyNames: names = 0 } = engine;
  if (state !== undefined && state !== 'in_sync') {
    const base =
      engine.baseLsn === undefined
        ? ''
        : `; it can go back to change ${engine.baseLsn} of epoch ${engine.baseEpoch ?? '?'}`;
    const undo = undoBytes > 0 ? ` (${bytesText(undoBytes)} kept for that)` : '';
    rows.push(['copy', detail ? `${state}${base}${undo}` : state]);
  }
  if (insync === false) rows.push(['other copy', 'not in sync']);
  const hasResync = resync > 0 && resyncSent !== undefined;
  if (hasResync && engine.peer === 'lost') {
    rows.push(['resync', 'interrupted until the other server returns']);
  } else if (hasResync) {
    const kind = resyncKinds[resyncKind] ?? resyncKind;
    const left = engine.resyncSecondsLeft ?? 0;
    const rest = left > 0 ? `, about ${duration(left * 1000)} left` : '';
    const speed = resyncSpeeds[engine.resyncSpeed ?? 'none'] ?? '';
    rows.push(
      ['resync', `number ${resync}: ${kind}${speed}`],
      [
        '',
        `${bytesText(resyncSent)} sent, ${bytesText(resyncLeft)} to go, ${bytesText(resyncRate)}/s${rest}`,
      ],
    );
  }
  // Only `resyncLeft` includes the rest of the file that is being sent.
  const isSending = resyncLeft > dirtyBytes;
  const files = Math.max(dirtyFiles, isSending ? 1 : 0);
  if (engine.dirtyEverything === true)
    rows.push(['missing there', 'unknown: everything is compared']);
  else if (dirtyBytes > 0 || files > 0 || names > 0) {
    const missing = bytesText(isSending ? resyncLeft : dirtyBytes);
    rows.push([
      'missing there',
      `${missing} of ${plural(files, 'file')}, ${plural(names, 'name')}`,
    ]);
  }
  // Changes count as dirty only when they leave the ring.
  if (insync === false && engine.peer === 'lost' && ringUsed > 0)
    rows.push(['not sent', `${bytesText(ringUsed)} of the latest changes`]);
  if (quarantined > 0) {
    rows.push(['quarantine', `${plural(quarantined, 'file')} moved there`]);
  }
  return rows;
}

function backlogRows({ backlog, engine }: ReplicaStatus): readonly Row[] {
  if (backlog === undefined) return [];
  const { bytes, takeoverMs } = backlog;
  const time =
    takeoverMs === null ? 'a time that is still being measured' : `about ${duration(takeoverMs)}`;
  const text =
    bytes === 0 ? 'none' : `${bytesText(bytes)}, which would delay a takeover by ${time}`;
  const rate = engineStatus(engine).allowedRate ?? 0;
  return [['backlog', rate === 0 ? text : `${text}; writes are limited to ${bytesText(rate)}/s`]];
}

function volumeText({ dir, store, configuredBytes, sizeBytes, freeBytes }: VolumeStatus): string {
  const space =
    sizeBytes === null || freeBytes === null
      ? `${bytesText(configuredBytes)}, not mounted here`
      : `${bytesText(freeBytes)} of ${bytesText(sizeBytes)} free`;
  return `${dir}: ${space}; its image is in ${store}`;
}

/**
 * Returns the figures of the replication engine that operators need first, or all of them with
 * `detail`.
 */
function replicaRows(replica: ReplicaStatus, detail: boolean): readonly Row[] {
  const { engine, verify } = replica;
  const reason = replica.peerReason === '' ? '' : ` (${replica.peerReason})`;
  const { last = '?', durable = '?', applied = '?' } = engineStatus(engine);
  const differing = verify === null ? '' : `${verify.differing} differences`;
  return [
    [
      'peer',
      `${replica.peer} ${replica.peerState}${reason}${replica.alone ? ', continuing alone' : ''}`,
    ],
    ['epoch', String(replica.epoch)],
    ['port', String(replica.port)],
    ...replica.directories.map((dir) => {
      const volume = replica.volumes?.find(({ store }) => store === dir);
      return volume ? (['volume', volumeText(volume)] as const) : (['directory', dir] as const);
    }),
    [
      'changes',
      replica.role === 'prim'
        ? `last ${last}, durable on ${replica.peer} ${durable}, applied ${applied}`
        : `durable ${durable}, applied ${applied}`,
    ],
    ...backlogRows(replica),
    ...apartRows(engineStatus(engine), detail),
    ...(replica.behind === null ? [] : [['distant copy', behindText(replica.behind)] as const]),
    ...replica.distant.flatMap(distantRows),
    ...(verify === null
      ? []
      : [['verify', verify.running ? `running, ${differing}` : differing] as const]),
    ...(detail
      ? Object.entries(engine).map(([name, value]) => [`engine ${name}`, value] as const)
      : []),
  ];
}

function offerRows({ offers = [] }: ModuleStatus): readonly Row[] {
  return offers.map(({ addr, port, active }) => {
    if (port === null) return ['route', `${addr} is ${active ? 'offered' : 'withdrawn'}`];
    const where = addr === '::' ? '' : ` on ${addr}`;
    return ['health port', `${port}${where} is ${active ? 'open' : 'closed'}`];
  });
}

/** The rows that matter to an operator only if something is amiss, each with that condition. */
function unusualRows({ pair, replica, farm, loopCount }: ModuleStatus) {
  const isPrimary = pair?.role === 'primary';
  const isLimited = (engineStatus(replica?.engine ?? {}).allowedRate ?? 0) > 0;
  return new Map([
    ['arbiter', pair?.arbiter.state === 'silent' || pair?.arbiter.state === 'bad'],
    ['lease', isPrimary && pair.vip?.open === true && !pair.lease.held],
    ['peer', replica?.peerState !== 'connected' || pair === null],
    ['port', replica?.peerState !== 'connected'],
    ['backlog', isLimited || (replica?.backlog?.takeoverMs ?? 0) >= 1000],
    ['filter', farm?.hook === null],
    ['restarts', loopCount > 0],
  ]);
}
const internalRows = ['register', 'epoch', 'changes', 'view', 'resources', 'configuration'];

const isServing = ({ state, readiness }: Pick<AutomaticStatus['peer'], 'state' | 'readiness'>) =>
  (state === 'PRIM' || state === 'ALONE') && readiness === 'Ready';

/** Returns who serves the clients, as far as this server knows. */
function serverRows(module: ModuleStatus): readonly Row[] {
  const { farm, pair } = module;
  if (farm !== null) return [['members', farm.members.join(' ') || 'none']];
  if (pair === null) return [];
  if (isServing(module) && openText(module) !== 'no') return [['runs on', 'this server']];
  const { peer } = pair;
  const isThere = isServing(peer) && peer.reach !== 'silent';
  return [['runs on', isThere ? peer.node : 'no server, as far as this one knows']];
}

/** Says what is well with the copy, or that there is none. The rows of the engine tell the rest. */
function copyRows({ state, readiness, replica, pair }: ModuleStatus): readonly Row[] {
  if (readiness !== 'Ready' || !['PRIM', 'SECOND', 'ALONE'].includes(state)) return [];
  if (replica === null || replica.directories.length === 0)
    return [['data', 'nothing is replicated']];
  const { insync, state: own = 'in_sync' } = engineStatus(replica.engine);
  const isPaired =
    state !== 'ALONE' && replica.peerState === 'connected' && replica.behind === null;
  const isWhole = insync !== false && own === 'in_sync' && (pair?.copy ?? 'inSync') === 'inSync';
  return isPaired && isWhole ? [['data', 'in sync on both servers']] : [];
}

/** Names the checks that do not pass, and counts the others. */
function checkRows({ resources, state: own, protection }: ModuleStatus): readonly Row[] {
  const named = (state: string): string[] =>
    Object.keys(resources).filter((name) => resources[name] === state);
  const [down, open, up] = [named('down'), [...named('init'), ...named('unknown')], named('up')];
  const texts = [
    ...(down.length > 0 ? [`FAILING: ${down.join(', ')}`] : []),
    // The checks of an application do not run where the application does not.
    ...(open.length > 0 && !['SECOND', 'STOP'].includes(own)
      ? [`no result: ${open.join(', ')}`]
      : []),
    // After a restart by hand, the health gate counts as up until the limit of a start has passed.
    ...(up.length > 0 && protection?.verdict !== 'down' ? [`${up.length} passing`] : []),
  ];
  return texts.length === 0 ? [] : [['checks', texts.join('; ')]];
}

/** Returns the facts about a module. Without `detail`, its internals are left out. */
function moduleRows(module: ModuleStatus, detail: boolean): readonly Row[] {
  const resources = Object.entries(module.resources).map(([name, value]) => `${name} ${value}`);
  const rows: readonly Row[] = [
    ...(module.farm === null ? [] : farmRows(module.farm, module.float, detail)),
    ...(module.pair === null ? [] : pairRows(module.pair)),
    ...(module.cards ?? []).map((group) => ['address', cardsText(group)] as const),
    ...offerRows(module),
    ...copyRows(module),
    ...(module.replica === null ? [] : replicaRows(module.replica, detail)),
    ...checkRows(module),
    ...(resources.length === 0 ? [] : [['resources', resources.join(', ')] as const]),
    // The restart above the limit was not a restart: it stopped the module.
    [
      'restarts',
      module.keepsTrying === true
        ? String(module.loopCount)
        : `${Math.min(module.loopCount, module.maxloop)} of at most ${module.maxloop}`,
    ],
    ['configuration', module.signature.slice(0, 8)],
  ];
  const unusual = unusualRows(module);
  return rows.filter(([name]) => detail || (unusual.get(name) ?? !internalRows.includes(name)));
}

/** Formats one module: the verdict, what is wrong and what to do, and then the facts. */
export function moduleText(
  module: ModuleStatus,
  color: boolean,
  detail = false,
  lastChange: RoleChange | null = null,
  incidents: readonly Incident[] = [],
): string {
  const { name, mode, protection, why } = module;
  const own = incidents.filter((incident) => concerns(incident, name));
  const verdict = detail
    ? risksText(name, protection, color)
    : remediesText(name, withoutAlerts(protection, own), color);
  const rows: readonly (readonly Cell[])[] = [
    ...serverRows(module),
    ['this server', stateCell(module)],
    ...moduleRows(module, detail),
    ...(lastChange === null ? [] : [['last change', lastChange.text]]),
  ];
  const [headline, ...risks] = (verdict || `${name} has no verdict yet\n`).split(/(?<=\n)/);
  const reasons = [...risks, ...why.map((reason) => `  ${reason}\n`)].join('');
  const causes = own.map((incident) => incidentText(incident, Date.now()));
  return parts(
    ...(causes.length === 0
      ? [`${headline}${reasons}`]
      : [headline ?? '', ...causes, titled('risks:', reasons)]),
    table(['mode', mode], rows, color, '  '),
    backupText(module, Date.now(), true) + operationsText(module.operations) + updateText(module),
  );
}
