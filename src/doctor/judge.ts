/** Turns the answers of the servers into findings, and those into a report. */
import { isAlert } from '../messages/alert-ids.ts';
import { failingAlert } from '../alerts/routes.ts';
import type { ClusterConfig } from '../config/model.ts';
import type { NodeStatus } from '../contract/agent.ts';
import type { AlertList } from '../contract/alert-delivery.ts';
import type {
  DoctorFinding,
  DoctorReport,
  ServerCheckup,
  TimedCheckup,
} from '../contract/doctor.ts';
import type { Protection } from '../contract/protection.ts';
import { whyUntold } from '../contract/untold.ts';
import { type Findings, found, passed } from './finding.ts';

const clockToleranceMs = 1000;
/** A known fault counts for more than a check without a result. */
const worstFirst = ['critical', 'warning', 'unknown'] as const;

interface Examined {
  readonly node: string;
  readonly status: NodeStatus | null;
  readonly checkup: ServerCheckup | null;
  readonly findings: Findings;
}

export function judgeModule(module: string, { verdict, risks }: Protection): Findings {
  const check = 'protection';
  const findings = risks.map(({ node, reason, text, remedy, accepted }, at): DoctorFinding => {
    const finding = { check, node, module, reason, text, remedy };
    // The first risk of a module that is down says so.
    if (verdict === 'down' && at === 0) return { ...finding, level: 'critical' };
    return accepted
      ? { ...finding, level: 'note', text: `${text} (accepted)` }
      : { ...finding, level: 'warning' };
  });
  if (verdict !== 'protected') return findings;
  return [{ ...passed(check, 'the module is protected'), module }, ...findings];
}

/** A verdict says that a module does not run on a server, but only that server knows why. */
export function judgeIdleness(module: string, status: NodeStatus | null): Findings {
  const own = status?.modules.find(({ name }) => name === module);
  if (status === null || (own?.state !== 'STOP' && own?.state !== 'WAIT')) return [];
  const { node } = status;
  return own.why.map((reason) => ({
    ...found('protection', 'note', 'HF-DOCTOR-007', { module, node, reason }),
    node,
    module,
  }));
}

/** Installing a release leaves the scripts of the modules as they are. */
export function judgeScripts(module: string, status: NodeStatus | null): Findings {
  const own = status?.modules.find(({ name }) => name === module);
  if (status === null || !(own?.unsafeScripts || own?.updateAvailable)) return [];
  const place = { module, node: status.node };
  const scripts = own.unsafeScripts?.join(', ');
  const finding =
    scripts === undefined
      ? found('scripts', 'note', 'HF-DOCTOR-009', place)
      : found('scripts', 'warning', 'HF-DOCTOR-008', { ...place, scripts });
  return [{ ...finding, ...place }];
}

/** Counts only the difference that no delay of the request or of its answer can explain. */
export function judgeClock(
  there: Pick<TimedCheckup, 'beganWallMs' | 'endedWallMs'>,
  askedWallMs: number,
  answeredWallMs: number,
  other: string,
): DoctorFinding {
  const aheadMs = there.endedWallMs - answeredWallMs;
  const ms = Math.max(aheadMs, askedWallMs - there.beganWallMs);
  if (ms <= clockToleranceMs) return passed('clock', `its clock agrees with that of ${other}`);
  const side = ms === aheadMs ? 'ahead of' : 'behind';
  return found('clock', 'warning', 'HF-DOCTOR-031', {
    seconds: Math.floor(ms / 1000),
    side,
    other,
  });
}

/**
 * Peers that are not `answering` have a finding of their own. Each server's own word on its cluster.xml counts,
 * because the others learn of a change a moment later.
 */
export function judgePeers(
  { port }: ClusterConfig,
  status: NodeStatus,
  answering: readonly Pick<NodeStatus, 'node' | 'clusterSignature'>[],
): Findings {
  const signatures = new Map(answering.map((one) => [one.node, one.clusterSignature]));
  const peers = status.peers.filter(({ node }) => node !== status.node && signatures.has(node));
  return peers.flatMap(({ node: peer, lans, connected }) => [
    ...lans.map(({ name: lan, up }) =>
      up
        ? passed('heartbeats', `heartbeats arrive from ${peer} on the network ${lan}`)
        : found('heartbeats', 'warning', 'HF-DOCTOR-022', { peer, lan, port }),
    ),
    ...(connected ? [] : [found('ports', 'warning', 'HF-DOCTOR-026', { peer })]),
    ...(signatures.get(peer) !== status.clusterSignature
      ? [found('configuration', 'warning', 'HF-DOCTOR-027', { peer })]
      : []),
  ]);
}

function judgeChannels(list: AlertList): Findings {
  const { alerts, channels } = list;
  const hasAlert = (channel: string): boolean =>
    alerts.some(({ id, delivery }) => id === failingAlert(channel) && delivery !== 'silenced');
  const failing = channels.flatMap(({ name: channel, error: reason }) =>
    reason === null || hasAlert(channel)
      ? []
      : [found('channels', 'warning', 'HF-DOCTOR-041', { channel, reason })],
  );
  if (channels.length === 0 || channels.some(({ error }) => error !== null)) return failing;
  // This is only a note, because the administrator may have meant it.
  const reason = whyUntold(list)
    ?.replace(/^./, (first) => first.toLowerCase())
    .replace(/\.$/, '');
  return reason === undefined ? [] : [found('channels', 'note', 'HF-DOCTOR-045', { reason })];
}

export function judgeAlerts(list: AlertList): Findings {
  // The fresh verdicts replace the alerts about former ones.
  const open = list.alerts.filter(({ id }) => !isAlert(id, 'risk'));
  return [
    ...judgeChannels(list),
    ...open.map(
      ({ id, code, severity, message, hint, delivery }): DoctorFinding => ({
        ...passed(isAlert(id, 'channelFailing', 'channelLost') ? 'channels' : 'alerts', message),
        level: delivery === 'silenced' ? 'note' : severity,
        reason: { code, values: { id } },
        remedy: hint,
      }),
    ),
  ];
}

export function judgeCluster({ alerts }: ClusterConfig, servers: readonly Examined[]): Findings {
  const channels = alerts?.channels.map(({ name }) => name) ?? [];
  const running = servers.flatMap(({ node, status }) =>
    status === null ? [] : [{ node, release: status.release?.runs ?? status.version }],
  );
  const releases = running.map(({ node, release }) => `${release} on ${node}`).join(', ');
  const isMixed = new Set(running.map(({ release }) => release)).size > 1;
  const isDoubted = servers.some(({ findings }) =>
    findings.some(({ check }) => check === 'channels'),
  );
  const told = isDoubted ? [] : [passed('channels', `alerts go to ${channels.join(', ')}`)];
  return [
    ...(channels.length === 0 ? [found('channels', 'warning', 'HF-DOCTOR-040')] : told),
    ...judgeKey(servers),
    ...(isMixed ? [found('releases', 'note', 'HF-DOCTOR-044', { releases })] : []),
  ];
}

function judgeKey(servers: readonly Examined[]): Findings {
  const holder = servers.find(({ checkup }) => checkup?.hasCaKey);
  if (holder === undefined) {
    const isCertain = servers.every(({ checkup }) => checkup !== null);
    return isCertain ? [found('backup', 'warning', 'HF-DOCTOR-043')] : [];
  }
  const lastMs = Math.max(...servers.map(({ checkup }) => checkup?.backupWallMs ?? 0));
  if (lastMs === 0) return [found('backup', 'warning', 'HF-DOCTOR-042', { node: holder.node })];
  return [
    passed(
      'backup',
      `the cluster's key was backed up on ${new Date(lastMs).toISOString().slice(0, 10)}`,
    ),
  ];
}

export function reportOf(
  servers: readonly string[],
  modules: DoctorReport['modules'],
  findings: Findings,
): DoctorReport {
  const status = worstFirst.find((worst) => findings.some(({ level }) => level === worst)) ?? 'ok';
  const [worst, ...others] = worstFirst.flatMap((one) =>
    findings.filter(({ level }) => level === one),
  );
  const where = worst?.module ?? worst?.node ?? 'cluster';
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  const summary =
    worst === undefined
      ? `no problem found on ${servers.join(', ')}`
      : `${where}: ${worst.text}${more}`;
  return { status, summary, wallMs: Date.now(), servers, modules, findings };
}
