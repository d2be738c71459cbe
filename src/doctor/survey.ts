/** Asks all servers. It runs in the command, so that it also works without an agent. */
import { hostname } from 'node:os';
import type { AgentClient } from '../client/client.ts';
import { connectNode, otherNodes } from '../cluster/transport/dial.ts';
import type { NodeStatus } from '../contract/agent.ts';
import type { AlertList } from '../contract/alert-delivery.ts';
import type { DoctorReport, ServerCheckup, TimedCheckup } from '../contract/doctor.ts';
import type { Protection } from '../contract/protection.ts';
import { HoldfastError, messageOf } from '../errors.ts';
import type { Paths } from '../system/paths.ts';
import { type Findings, found, fromError, passed, unchecked } from './finding.ts';
import {
  judgeAlerts,
  judgeClock,
  judgeCluster,
  judgeIdleness,
  judgeModule,
  judgePeers,
  judgeScripts,
  reportOf,
} from './judge.ts';
import { runCheckup, usesFilter } from './service.ts';
import { readSetup, type Setup } from './setup.ts';

export interface SurveyOptions {
  readonly paths: Paths;
  readonly local: AgentClient;
  /** If given, nothing but this module is checked. */
  readonly module?: string | undefined;
  readonly dirs: readonly string[];
  readonly peers: readonly string[];
  readonly limitMs: number;
}

export interface Server {
  readonly node: string;
  readonly client: AgentClient;
  /** Null if its agent does not answer, for the reason in `silence`. */
  readonly status: NodeStatus | null;
  readonly silence: string;
}

interface Context extends SurveyOptions, Setup {
  /** This server comes first. */
  readonly servers: readonly [Server, ...Server[]];
  readonly leftMs: () => number;
}

export interface Survey extends Pick<Context, 'servers'> {
  readonly report: DoctorReport;
}

export const isOlder = (error: unknown): boolean =>
  error instanceof HoldfastError && error.code === 'HF-API-003';

/** Rejects with HF-DOCTOR-006. Whatever else goes wrong is a finding. */
export async function survey(options: SurveyOptions): Promise<Survey> {
  const endMs = performance.now() + options.limitMs;
  const leftMs = (): number => Math.max(1, Math.round(endMs - performance.now()));
  const setup = readSetup(options.paths);
  const servers = await findServers(options, setup);
  const context = { ...options, ...setup, servers, leftMs };
  const { module } = options;
  const names = new Set(
    servers.flatMap(({ status }) => status?.modules.map(({ name }) => name) ?? []),
  );
  if (module !== undefined && !names.has(module))
    throw new HoldfastError('HF-DOCTOR-006', { module });
  const [general, modules] = await Promise.all([
    module === undefined ? checkAll(context) : [],
    Promise.all(
      (module === undefined ? [...names].sort() : [module]).map((name) => inspect(context, name)),
    ),
  ]);
  const report = reportOf(
    servers.map(({ node }) => node),
    modules.map(({ name, protection }) => ({ name, protection })),
    [...modules.flatMap(({ findings }) => findings), ...general],
  );
  return { report, servers };
}

async function findServers(
  { local, limitMs }: SurveyOptions,
  { member }: Setup,
): Promise<Context['servers']> {
  const greet = (node: string, client: AgentClient): Promise<Server> =>
    client
      .ask<NodeStatus>({ method: 'GET', path: '/status', timeoutMs: Math.ceil(limitMs / 6) })
      .then(
        (status) => ({ node: status.node, client, status, silence: '' }),
        (cause: unknown) => ({ node, client, status: null, silence: messageOf(cause) }),
      );
  const own = await greet(member?.keys.node ?? hostname(), local);
  const known = own.status?.peers.filter(({ node }) => node !== own.node);
  // Without its agent, this server calls the others with its own key.
  const others =
    known?.map(({ node }) => greet(node, local.onNode(node))) ??
    (member === null
      ? []
      : otherNodes(member.cluster, own.node).map((one) =>
          greet(one.name, connectNode(one, member.keys)),
        ));
  return [own, ...(await Promise.all(others))];
}

/** Any server of the module can have all of them inspected, so the next one is asked if one cannot. */
async function inspect({ servers, leftMs }: Context, name: string) {
  const path = `/modules/${encodeURIComponent(name)}/inspect`;
  const stateOn = ({ status }: Server) => status?.modules.find((one) => one.name === name)?.state;
  const idleness = (server: Server): number => Number(stateOn(server) === 'STOP');
  const candidates = servers
    .filter((one) => stateOn(one) !== undefined)
    .sort((a, b) => idleness(a) - idleness(b));
  let failure = found('protection', 'unknown', 'HF-DOCTOR-005');
  const scripts = servers.flatMap(({ status }) => judgeScripts(name, status));
  for (const { client } of candidates) {
    try {
      const protection = await client.ask<Protection>({
        method: 'POST',
        path,
        json: {},
        timeoutMs: leftMs(),
      });
      const idle = servers.flatMap(({ status }) => judgeIdleness(name, status));
      return {
        name,
        protection,
        findings: [...judgeModule(name, protection), ...idle, ...scripts],
      };
    } catch (cause) {
      if (!isOlder(cause)) failure = unchecked('protection', cause);
    }
  }
  return { name, protection: null, findings: [{ ...failure, module: name }, ...scripts] };
}

async function checkAll(context: Context): Promise<Findings> {
  const { servers, member } = context;
  const results = await Promise.all(
    servers.map(async (server) => {
      const [agent, { checkup, findings }] = await Promise.all([
        checkAgent(context, server),
        checkMachine(context, server),
      ]);
      const all = [...agent, ...(checkup?.findings ?? []), ...findings];
      return { ...server, checkup, findings: all.map((one) => ({ ...one, node: server.node })) };
    }),
  );
  return [
    ...results.flatMap(({ findings }) => findings),
    ...(member === null ? [] : judgeCluster(member.cluster, results)),
  ];
}

async function checkAgent(
  { member, damage, servers, leftMs }: Context,
  server: Server,
): Promise<Findings> {
  const { client, status, silence: reason } = server;
  if (status === null && member === null && damage === null)
    return [found('agent', 'note', 'HF-DOCTOR-002')];
  const broken =
    damage !== null && server === servers[0]
      ? [fromError('configuration', 'critical', damage)]
      : [];
  if (status === null) return [...broken, found('agent', 'critical', 'HF-DOCTOR-003', { reason })];
  const alerts = await client
    .ask<AlertList>({ method: 'GET', path: '/alerts', timeoutMs: leftMs() })
    .then(judgeAlerts, (cause: unknown) => [unchecked('alerts', cause)]);
  const answering = servers.flatMap((one) => one.status ?? []);
  const peers = member === null ? [] : judgePeers(member.cluster, status, answering);
  return [...broken, passed('agent', 'its agent answers'), ...peers, ...alerts];
}

async function checkMachine(
  { paths, dirs, peers, servers: [own], leftMs }: Context,
  server: Server,
): Promise<{ readonly checkup: ServerCheckup | null; readonly findings: Findings }> {
  const { client, status } = server;
  try {
    if (server === own) {
      return {
        checkup: await runCheckup({ paths, dirs, peers, hasFilter: usesFilter(status) }, leftMs()),
        findings: [],
      };
    }
    if (status === null) return { checkup: null, findings: [] };
    const askedWallMs = Date.now();
    const checkup = await client.ask<TimedCheckup>({
      method: 'POST',
      path: '/doctor',
      json: {},
      timeoutMs: leftMs(),
    });
    return { checkup, findings: [judgeClock(checkup, askedWallMs, Date.now(), own.node)] };
  } catch (cause) {
    const failure = isOlder(cause) ? new HoldfastError('HF-DOCTOR-004') : cause;
    return { checkup: null, findings: [fromError('server', 'unknown', failure)] };
  }
}
