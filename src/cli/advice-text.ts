/** Formats the advice on timeouts as text. */
import type { Counts, Expected } from '../core/peers/false-suspicions.ts';
import type { ClusterLoss } from '../client/client.ts';
import type { DetectionStatus } from '../contract/agent.ts';
import type { Advice } from '../agent/heartbeats/timeout-advice.ts';
import { duration, plural, table } from './format.ts';

/** Rounds to two significant digits: `0.0012`, `14`, `3500`, `2.1e+6`. */
export function rough(value: number): string {
  if (!Number.isFinite(value)) return '-';
  if (value < 1e-6) return '0';
  return value >= 1e6 ? value.toExponential(1) : String(Number(value.toPrecision(2)));
}

const between = ({ value, low, high }: Expected): string =>
  `${rough(value)} (${rough(low)} to ${rough(high)})`;

/** Returns the quantile `part` (0 to 1) of the counted values, as the lower end of its bin. */
function quantile(counts: Counts, part: number): number {
  const total = counts.reduce((sum, [, count]) => sum + count, 0);
  let left = part * total;
  for (const [from, count] of counts) {
    left -= count;
    if (left <= 0) return from;
  }
  return 0;
}

/** Longer runs of losses are counted together with those of this length (native/beat/tally.h). */
const longestBurst = 16;

const burstText = ([length, count]: Counts[number]): string =>
  `${count} x ${length}${length === longestBurst ? ' or more' : ''}`;

function networksText(nodes: readonly DetectionStatus[]): string {
  const rows = nodes.flatMap(({ node, peers }) =>
    peers.flatMap((peer) =>
      peer.lans.map(({ name, received, lost, bursts, jitterUs, silences }) => [
        peer.node,
        node,
        name,
        `${rough((100 * lost) / Math.max(1, received + lost))} %`,
        bursts.map(burstText).join(', '),
        `${(jitterUs / 1000).toFixed(2)} ms`,
        String(silences.suspected),
        String(peer.silences.suspected),
      ]),
    ),
  );
  const head = ['FROM', 'TO', 'NETWORK', 'LOST', 'IN A ROW', 'JITTER', 'SILENT', 'ALL SILENT'];
  return table(head, rows, false);
}

function nodesText(nodes: readonly DetectionStatus[]): string {
  const ms = (us: number) => `${(us / 1000).toFixed(2)} ms`;
  const rows = nodes.map(({ node, latenessUs, leasesLapsed }) => [
    node,
    ms(quantile(latenessUs, 0.5)),
    ms(quantile(latenessUs, 0.999)),
    ms(quantile(latenessUs, 1)),
    String(leasesLapsed),
  ]);
  return table(['SERVER', 'TIMER LATE, MEDIAN', '99.9 %', 'MOST', 'LEASES LAPSED'], rows, false);
}

/**
 * Describes what an operator needs to choose a timeout: the measurements, the price of each timeout,
 * and the proposal.
 */
export function adviceText(
  advice: Advice,
  nodes: readonly DetectionStatus[],
  file: string | undefined,
): string {
  const { heartbeatMs, lostCount, watchedMs, rows, proposed, profile, shorter } = advice;
  if (watchedMs === 0) return 'no server has heard another one yet, so there are no measurements\n';
  const lans = Object.keys(rows[0]?.alone ?? {});
  const askSuspectMs = nodes[0]?.askSuspectMs;
  const marks = (intervals: number, name: string) => {
    if (!name.startsWith('slost_count')) return '';
    const isInForce = intervals === lostCount && askSuspectMs === undefined;
    const marked = [isInForce && 'in force', intervals === proposed && 'proposed'];
    return marked.filter((mark) => mark !== false).join(', ');
  };
  const prices = rows.map(({ name, intervals, suspectMs, seen, yearly, alone }) => [
    name,
    `${Math.round(suspectMs)} ms`,
    String(seen),
    between(yearly),
    ...(lans.length > 1 ? lans.map((lan) => rough(alone[lan]?.value ?? Number.NaN)) : []),
    marks(intervals, name),
  ]);
  const only = lans.length > 1 ? lans.map((lan) => `WITH ${lan} ONLY`) : [];
  const head = ['TIMEOUT', 'SUSPECT AFTER', 'SEEN', 'FALSE SUSPICIONS A YEAR', ...only, ''];
  return [
    `heartbeats every ${heartbeatMs} ms, each server watched for ${duration(watchedMs)}\n`,
    networksText(nodes),
    nodesText(nodes),
    table(head, prices, false),
    `In brackets: the 95 % confidence interval. This sample may miss anything that happens less often than every ${duration(watchedMs / 3)}.\n`,
    proposalText(proposed, profile, lostCount, file),
    ...(shorter === null ? [] : [shorterText(shorter)]),
    ...(askSuspectMs === undefined ? [] : [askText(askSuspectMs, heartbeatMs, nodes)]),
  ].join('\n');
}

/** Describes the detection by questions, which the table of timeouts does not predict. */
function askText(
  suspectMs: number,
  heartbeatMs: number,
  nodes: readonly DetectionStatus[],
): string {
  const peers = nodes.flatMap((node) => node.peers);
  const suspected = peers.reduce((sum, { silences }) => sum + silences.suspected, 0);
  const lateMs = Math.max(...nodes.map(({ latenessUs }) => quantile(latenessUs, 1))) / 1000;
  const lapsed = nodes.reduce((sum, { leasesLapsed }) => sum + leasesLapsed, 0);
  // A lease ends this long after the first question for its echo was due (lease_limit in native/beat/lease.h).
  const spareMs = Math.floor(suspectMs - 1.5 * heartbeatMs - Math.min(20, suspectMs / 10));
  const timers = `a timer was up to ${rough(lateMs)} ms late, and leases lapsed ${plural(lapsed, 'time')}`;
  const wrongly =
    suspected === 0 ? '' : `a running server was suspected ${plural(suspected, 'time')}, `;
  const verdict =
    lateMs >= spareMs || suspected > 0
      ? `ask is too short for these servers: ${wrongly}${timers}. Raise ask or remove it.`
      : `ask was long enough in this sample: ${timers}.`;
  return (
    'The table and the proposal apply only without ask; with it, slost_count does not make a server suspect.\n' +
    `in force: ask, with which a server is suspect after ${suspectMs} ms; false suspicions in this sample: ${suspected}\n` +
    `It bears stalls of ${suspectMs - heartbeatMs} ms (keepalived: ${2 * heartbeatMs} ms), but one of ${spareMs} ms may already silence the virtual IP.\n` +
    `${verdict}\n`
  );
}

function shorterText({ lostCount, watchMs }: NonNullable<Advice['shorter']>): string {
  const longer = watchMs === null ? 'far longer' : `for another ${duration(watchMs)}`;
  return (
    `slost_count="${lostCount}" may be enough, but this sample is too short to tell: measure ${longer},\n` +
    'or set the acceptable number of false suspicions a year with --yearly\n'
  );
}

function proposalText(
  proposed: number | null,
  profile: Advice['profile'],
  lostCount: number,
  file: string | undefined,
): string {
  if (proposed === null) {
    return 'no timeout is acceptable here: repair the network first, or add a second one\n';
  }
  const mirrors =
    profile === null
      ? ''
      : `for mirrors, the fastest profile that this sample justifies, in userconfig.xml: <heart timing="${profile}"/>\n`;
  if (proposed === lostCount) return `proposed: leave slost_count="${proposed}"\n${mirrors}`;
  const next =
    file === undefined
      ? '--write FILE writes the whole cluster.xml'
      : `written to ${file}; \`holdfast cluster config ${file}\` applies it`;
  return `proposed, in cluster.xml: <lans slost_count="${proposed}" …>, without lease\n${next}\n${mirrors}`;
}

/** Lists the modules whose timing must be changed before the proposal can be applied. */
export function lossesText(losses: readonly ClusterLoss[], profile: Advice['profile']): string {
  const reasons = new Map(losses.map(({ module, error }) => [module, error.message]));
  if (reasons.size === 0) return '';
  const timing = profile === null ? 'a longer timing' : `<heart timing="${profile}"/>`;
  const lines = [...reasons].map(([module, reason]) => {
    const nodes = losses.filter((loss) => loss.module === module).map(({ node }) => node);
    return `  ${module} (on ${nodes.join(', ')}): ${reason}\n`;
  });
  return (
    `\nbefore that, these mirrors need ${timing}, otherwise \`cluster config\` refuses the file;\n` +
    `edit their userconfig.xml and run \`holdfast config\` on each of their servers:\n${lines.join('')}`
  );
}
