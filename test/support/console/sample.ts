/**
 * Overviews with states that are hard to bring about, sizes that do not fit on one machine, and names that look
 * like markup. They are only for how the page draws them; everything else is tested with real agents.
 */
import type {
  ModuleSummary,
  Overview,
  ServerSummary,
  ServerView,
} from '../../../src/contract/answers/overview.ts';

const wallMs = Date.UTC(2026, 0, 1, 12);

export function moduleOf(name: string, change: Partial<ModuleSummary>): ModuleSummary {
  const common = {
    sinceWallMs: wallMs - 3600_000,
    why: [],
    maintenance: null,
    farm: null,
    mirror: null,
  };
  return { name, mode: 'light', state: 'UP', readiness: 'Ready', ...common, ...change };
}

const mirror = { copy: 'inSync', alone: false, failover: true, resync: null } as const;

export function summaryOf(
  node: string,
  modules: readonly ModuleSummary[],
  others: readonly string[],
  change: Partial<ServerSummary> = {},
): ServerSummary {
  const peers = others
    .filter((name) => name !== node)
    .map((name) => ({
      node: name,
      reach: 'both' as const,
      sameConfig: true,
      lans: ['front', 'back'].map((lan) => ({ name: lan, up: true, rttUs: 210 })),
    }));
  return {
    version: '0.1.0',
    startedWallMs: wallMs,
    modules,
    alerts: [],
    peers,
    operations: [],
    ...change,
  };
}

export function viewOf(node: string, id: number, summary: ServerSummary | null): ServerView {
  return { node, id, ageMs: 0, error: null, summary };
}

export function overviewOf(servers: readonly ServerView[]): Overview {
  return { node: servers[0]?.node ?? '', wallMs, servers };
}

/** Two servers, of which one has just lost its power. */
export function smallOverview(isWell: boolean): Overview {
  const names = ['db1', 'db2'];
  const first = [
    moduleOf('crm', { mode: 'mirror', state: 'PRIM', mirror }),
    moduleOf('postfix', {}),
    moduleOf('shop', { mode: 'farm', farm: { share: 0.5, serving: true, draining: false } }),
  ];
  const second = [
    moduleOf('crm', {
      mode: 'mirror',
      state: isWell ? 'SECOND' : 'ALONE',
      mirror: { ...mirror, alone: !isWell },
      why: isWell ? [] : ['db1 is silent, so writes are on this server only'],
    }),
    moduleOf('postfix', {}),
    moduleOf('shop', {
      mode: 'farm',
      farm: { share: isWell ? 0.5 : 1, serving: true, draining: false },
    }),
  ];
  const alert = {
    id: 'peer.0.silent',
    severity: 'critical' as const,
    message: 'db1 is silent on all networks',
    sinceWallMs: wallMs - 20_000,
  };
  const db2 = viewOf('db2', 1, summaryOf('db2', second, names, isWell ? {} : { alerts: [alert] }));
  const db1 = viewOf('db1', 0, summaryOf('db1', first, names));
  const error = { code: 'HF-PEER-001', message: 'db1 does not answer', hint: 'Check its power.' };
  return overviewOf(isWell ? [db1, db2] : [{ ...db1, ageMs: 20_000, error }, db2]);
}

/** The largest cluster that the product allows. */
export function largeOverview(servers = 64, modules = 32): Overview {
  const names = Array.from({ length: servers }, (_, at) => `web${String(at + 1).padStart(2, '0')}`);
  return overviewOf(
    names.map((node, id) => {
      const own = Array.from({ length: modules }, (_, at) =>
        moduleOf(`site-${String(at + 1).padStart(2, '0')}`, {
          mode: 'farm',
          readiness: (id * 7 + at) % 97 === 0 ? 'NotReady' : 'Ready',
          farm: { share: 1 / servers, serving: true, draining: false },
        }),
      );
      return viewOf(node, id, summaryOf(node, own, names.slice(0, 2)));
    }),
  );
}

/** Heartbeats of an ordinary network, watched for a week: few are late, and fewer are lost. */
function silences(factor: number) {
  const late = [3, 5, 9, 12, 17].map(
    (from, at) => [from, Math.ceil((4000 * factor) / 9 ** at)] as const,
  );
  return { watchedMs: 7 * 24 * 3600_000, late, suspected: 0 };
}

/** Answers of the API for the pages that read more than the overview. */
export const sampleAnswers: Readonly<Record<string, unknown>> = {
  'api/v1/alerts': {
    alerts: [],
    channels: [{ name: 'chat', kind: 'webhook', waiting: 2, error: 'it answered with 503' }],
    silences: [{ pattern: 'db2/*', untilWallMs: 0, reason: 'new memory', by: 'anna' }],
    secrets: ['chat'],
  },
  'api/v1/alerts/channels': {
    channels: [{ name: 'chat', kind: 'webhook', secret: 'chat', values: { format: 'slack' } }],
    beatSecret: 'beat',
  },
  'api/v1/cluster': {
    node: 'db1',
    signature: 'a',
    caFingerprint: '',
    nodes: ['db1', 'db2'].map((node, id) => ({
      node,
      id,
      addrs: ['front', 'back'].map((lan, at) => ({ lan, addr: `10.${at}.0.${id + 1}` })),
      admits: id === 0,
      reach: id === 0 ? 'self' : 'both',
      connected: true,
      sameConfig: true,
    })),
  },
  'api/v1/cluster/tokens': {
    token: 'hf1.sample',
    expiresInMs: 900_000,
    joinLine: 'holdfast cluster join 10.0.0.1:9453 --token hf1.sample --node NAME',
  },
  'api/v1/people': [
    { name: 'anna', role: 'admin', hasPassword: true, invitedUntilWallMs: null },
    { name: 'Łukasz <b>', role: 'monitor', hasPassword: false, invitedUntilWallMs: wallMs },
  ],
  'api/v1/detection': {
    node: 'db1',
    sinceMs: 0,
    heartbeatMs: 50,
    lostCount: 4,
    latenessUs: [[100, 1000]],
    leasesLapsed: 0,
    peers: [
      {
        node: 'db2',
        silences: silences(1),
        lans: ['front', 'back'].map((name) => ({
          name,
          silences: silences(3),
          bursts: [[1, 12]],
          received: 12_096_000,
          lost: 12,
          jitterUs: 80,
        })),
      },
    ],
  },
  'api/v1/processes': [
    {
      unit: 'postfix.service',
      aliases: [],
      description: 'Postfix Mail Transport Agent',
      main: { pid: 712, name: 'master' },
      processes: [{ pid: 712, name: 'master' }],
      ports: [{ protocol: 'tcp', port: 25, addrs: ['0.0.0.0'] }],
      memoryBytes: 9_400_000,
      module: 'postfix',
    },
  ],
};
