/** Turns the answers of the servers into findings, and those into a report. */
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
import { type Findings, found, passed } from './finding.ts';

const clockToleranceMs = 1000;
/** A known fault counts for more than a check without a result. */
const worstFirst = ['critical', 'warning', 'unknown'] as const;

interface Examined {
  readonly node: string;
  readonly status: NodeStatus | null;
  readonly checkup: ServerCheckup | null;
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

/** Peers that are not `answering` have a finding of their own. */
export function judgePeers(
  { port }: ClusterConfig,
  status: NodeStatus,
  answering: readonly string[],
): Findings {
  const peers = status.peers.filter(({ node }) => node !== status.node && answering.includes(node));
  return peers.flatMap(({ node: peer, lans, connected, sameConfig }) => [
    ...lans.map(({ name: lan, up }) =>
      up
        ? passed('heartbeats', `heartbeats arrive from ${peer} on the network ${lan}`)
        : found('heartbeats', 'warning', 'HF-DOCTOR-022', { peer, lan, port }),
    ),
    ...(connected ? [] : [found('ports', 'warning', 'HF-DOCTOR-026', { peer })]),
    ...(sameConfig === false ? [found('configuration', 'warning', 'HF-DOCTOR-027', { peer })] : []),
  ]);
}

export function judgeAlerts({ alerts, channels }: AlertList): Findings {
  // The fresh verdicts replace the alerts about former ones.
  const open = alerts.filter(({ id }) => !/^module\..*\.risk$/.test(id));
  return [
    ...channels.flatMap(({ name: channel, error: reason }) =>
      reason === null ? [] : [found('channels', 'warning', 'HF-DOCTOR-041', { channel, reason })],
    ),
    ...open.map(
      ({ id, code, severity, message, hint, delivery }): DoctorFinding => ({
        ...passed('alerts', message),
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
  return [
    channels.length === 0
      ? found('channels', 'warning', 'HF-DOCTOR-040')
      : passed('channels', `alerts go to ${channels.join(', ')}`),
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
