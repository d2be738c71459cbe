/**
 * The typed client for the API of the agent. The command line, the lab and callers of the node proxy use it. It
 * has full rights over the unix socket. Over HTTPS, it needs the key of a node in the cluster.
 */
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import {
  errorRegistry,
  HoldfastError,
  type ErrorCode,
  type ErrorRecord,
  messageOf,
} from '../errors.ts';
import type {
  ConfigReview,
  DetectionStatus,
  Draft,
  EventRecord,
  MaintenanceOrder,
  ModuleLoss,
  DrainedModule,
  ModuleStatus,
  ModuleVerb,
  NodeStatus,
  Prepared,
  RunningService,
  ResyncSpeed,
  SecondWay,
  TimingQuery,
  TimingRow,
  VerifyStatus,
} from '../contract/agent.ts';
import { paths } from '../system/paths.ts';
import type { ModuleUpdate } from '../contract/module-update.ts';
import { ordererHeaders, type Orderer } from '../contract/caller-headers.ts';
import { after } from '../system/timers.ts';
import { readEventStream, type StreamEvent } from './event-stream.ts';
import { readBody, send } from './transport.ts';

/**
 * How to reach the agent: through its unix socket, or with a function that opens a TLS connection
 * (see cluster/transport/dial.ts).
 */
export type AgentTarget = (
  | { readonly socketPath: string }
  | { readonly dial: () => Promise<Duplex>; readonly where: string }
) & {
  /** Returns who gives the orders; nobody by default. */
  readonly by?: () => Orderer | null;
};

/** A node of the cluster, as seen by another node. */
export interface ClusterNodeStatus {
  readonly node: string;
  readonly id: number;
  readonly addrs: readonly { readonly lan: string; readonly addr: string }[];
  /**
   * True if the node that answers has the key of the cluster CA, and can therefore admit servers.
   */
  readonly admits: boolean;
  readonly reach: 'silent' | 'heard' | 'both' | 'self';
  readonly connected: boolean;
  readonly sameConfig: boolean | null;
}

/** The cluster, as the answering server sees it. */
export interface ClusterStatus {
  readonly node: string;
  readonly signature: string;
  /**
   * Wall-clock time at which cluster.xml was set; 0 if unknown. Missing if the node has an older
   * version.
   */
  readonly setMs?: number;
  readonly caFingerprint: string;
  readonly nodes: readonly ClusterNodeStatus[];
  /**
   * After a change on all nodes: those that did not answer before or after it. They receive the
   * change when they return.
   */
  readonly unchecked?: readonly string[];
}

/** A module that would have no valid configuration with a new cluster.xml, and its node. */
export interface ClusterLoss extends ModuleLoss {
  readonly node: string;
}

/** The effects of a new cluster.xml on the modules. */
export interface ClusterCheck {
  readonly losses: readonly ClusterLoss[];
  /** Nodes whose modules were not checked, because they did not answer or have an older version. */
  readonly unchecked: readonly string[];
}

/** A join token for the operator. */
export interface IssuedToken {
  readonly token: string;
  readonly expiresInMs: number;
  /** The command to run on the joining server. */
  readonly joinLine: string;
}

export interface EventQuery {
  /** Returns only records with a higher sequence number; 0 by default. */
  readonly after?: number;
  /** Maximum number of newest records; 100 by default, and 1000 at most. */
  readonly limit?: number;
  readonly module?: string | null;
}

/** The methods of the host's Agent over the network. They reject with HoldfastErrors. */
export interface AgentClient {
  /**
   * Returns a client whose calls another node of the cluster answers (`-H node` on the command
   * line).
   */
  onNode(node: string): AgentClient;
  /** Sends a request for which there is no method here. The path is below /api/v1. */
  ask<T>(call: Call): Promise<T>;
  status(): Promise<NodeStatus>;
  modules(): Promise<readonly ModuleStatus[]>;
  module(name: string): Promise<ModuleStatus>;
  command(module: string, verb: ModuleVerb): Promise<ModuleStatus>;
  prim(module: string, alone: boolean, force?: boolean): Promise<ModuleStatus>;
  second(module: string, way?: SecondWay): Promise<ModuleStatus>;
  swap(module: string, sync: boolean, force?: boolean): Promise<ModuleStatus>;
  failover(module: string, on: boolean): Promise<ModuleStatus>;
  setResource(
    module: string,
    resource: string,
    state: 'up' | 'down',
    reason: string,
  ): Promise<ModuleStatus>;
  /** Begins maintenance of a module, or ends it if `order` is null. */
  maintain(module: string, order: MaintenanceOrder | null): Promise<ModuleStatus>;
  verify(module: string): Promise<VerifyStatus>;
  /** Sets the speed for each copy that lacks changes, until that copy is in sync again. */
  resync(module: string, speed: ResyncSpeed): Promise<ModuleStatus>;
  processes(): Promise<readonly RunningService[]>;
  installModule(name: string, archive: Uint8Array, replace: boolean): Promise<ModuleStatus>;
  updateModule(name: string, isDryRun: boolean): Promise<ModuleUpdate>;
  packageModule(name: string): Promise<Uint8Array>;
  uninstallModule(name: string): Promise<void>;
  /** Agents of older versions return no warnings. */
  reviewConfig(name: string, xml: string | null, isDraft?: boolean): Promise<ConfigReview>;
  prerequisites(name: string, draft: Draft, doIt: boolean): Promise<Prepared>;
  applyConfig(name: string, xml: string | null): Promise<ModuleStatus>;
  drain(module: string, node: string, on: boolean): Promise<DrainedModule>;
  power(module: string, node: string, group: string | null, power: number): Promise<ModuleStatus>;
  events(query?: EventQuery): Promise<readonly EventRecord[]>;
  /**
   * Yields the records after `after`, then each new one as it is written. Ends when `signal`
   * aborts.
   */
  followEvents(options?: {
    readonly after?: number;
    readonly module?: string | null;
    readonly signal?: AbortSignal;
  }): AsyncGenerator<EventRecord, void, void>;
  log(module: string | null, lines: number): Promise<readonly string[]>;
  why(module: string): Promise<readonly string[]>;
  timing(query?: Partial<TimingQuery>): Promise<readonly TimingRow[]>;
  detection(): Promise<DetectionStatus>;
  metrics(): Promise<string>;
  clusterStatus(): Promise<ClusterStatus>;
  /** Issues a join token. `replaces` names a dead node whose place the joining server takes. */
  issueToken(options?: {
    readonly ttlMs?: number;
    readonly replaces?: string | null;
    /** Limits the token to a witness. Servers before 0.4.0 refuse this. */
    readonly witness?: boolean;
  }): Promise<IssuedToken>;
  /** Returns the cluster.xml in force. */
  clusterXml(): Promise<string>;
  /**
   * Returns the effects that a cluster.xml would have on the modules of that node, or of all nodes.
   * Changes nothing.
   */
  checkClusterXml(xml: string, scope?: 'node' | 'cluster'): Promise<ClusterCheck>;
  /**
   * Checks a cluster.xml and applies it. With the scope 'cluster', the node with the
   * CA's key sends it to all nodes. `force` applies it even if modules lose
   * their valid configuration. `setMs` tells a receiving node when the file was set.
   */
  applyClusterXml(
    xml: string,
    scope?: 'node' | 'cluster',
    force?: boolean,
    setMs?: number | null,
  ): Promise<ClusterStatus>;
  shutdown(): Promise<void>;
}

/** Time limit for requests that need no work by the agent. */
const readTimeoutMs = 15_000;
/**
 * Time limit for commands, which wait for scripts. The modules' own limits end those long before
 * this.
 */
const commandTimeoutMs = 30 * 60_000;
/** Time limit for a comparison, which reads all data on both servers. */
const verifyTimeoutMs = 24 * 3600_000;
/**
 * Maximum size of a response, which is held in memory: a module archive of 16 MiB and a reserve.
 */
const maxAnswerBytes = 20 * 1024 * 1024;
const prefix = '/api/v1';

/**
 * Creates a client without sending anything. Its methods reject with HF-API-010 if no agent
 * answers. Each request has its own connection, because a command sends only one, and an idle
 * connection would keep the process alive.
 */
export function connectAgent(
  target: AgentTarget = { socketPath: paths().agentSocket },
): AgentClient {
  return makeClient(target, prefix);
}

export interface Call {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  readonly path: string;
  readonly json?: unknown;
  readonly bytes?: Uint8Array;
  readonly timeoutMs?: number;
}

function makeClient(target: AgentTarget, base: string): AgentClient {
  const raw = (call: Call): Promise<Buffer> =>
    exchange(target, { ...call, path: `${base}${call.path}` });
  const json = async <T>(call: Call): Promise<T> => {
    const body = await raw(call);
    return (body.length === 0 ? undefined : JSON.parse(body.toString('utf8'))) as T;
  };
  const get = <T>(path: string): Promise<T> => json<T>({ method: 'GET', path });
  const act = <T>(path: string, body: unknown, method: Call['method'] = 'POST'): Promise<T> =>
    json<T>({ method, path, json: body, timeoutMs: commandTimeoutMs });
  const at = (name: string): string => `/modules/${encodeURIComponent(name)}`;
  return {
    onNode: (node) => makeClient(target, `${prefix}/nodes/${encodeURIComponent(node)}`),
    ask: json,
    status: () => get('/status'),
    modules: () => get('/modules'),
    module: (name) => get(at(name)),
    command: (module, verb) => act(`${at(module)}/${verb}`, {}),
    prim: (module, alone, force = false) => act(`${at(module)}/prim`, { alone, force }),
    second: (module, way = 'plain') => act(`${at(module)}/second`, { way }),
    // An older server refuses the field `force`.
    swap: (module, sync, force) => act(`${at(module)}/swap`, force ? { sync, force } : { sync }),
    setResource: (module, resource, state, reason) =>
      act(`${at(module)}/resource`, { resource, state, reason }),
    failover: (module, on) => act(`${at(module)}/failover`, { on }),
    maintain: (module, order) =>
      act(`${at(module)}/checker`, order === null ? { on: true } : { on: false, ...order }),
    resync: (module, speed) => act(`${at(module)}/resync`, { speed }),
    processes: () => get('/processes'),
    verify: (module) =>
      json({
        method: 'POST',
        path: `${at(module)}/verify`,
        json: {},
        timeoutMs: verifyTimeoutMs,
      }),
    installModule: (name, archive, replace) =>
      json({
        method: 'PUT',
        path: `${at(name)}/package?replace=${replace}`,
        bytes: archive,
        timeoutMs: commandTimeoutMs,
      }),
    packageModule: async (name) =>
      raw({ method: 'GET', path: `${at(name)}/package`, timeoutMs: commandTimeoutMs }),
    updateModule: async (name, isDryRun) => {
      const path = `${at(name)}/update`;
      try {
        return await (isDryRun ? get<ModuleUpdate>(path) : act<ModuleUpdate>(path, {}));
      } catch (error) {
        const isOld = error instanceof HoldfastError && error.code === 'HF-API-003';
        throw isOld ? new HoldfastError('HF-MODULE-054', { name }) : error;
      }
    },
    uninstallModule: async (name) => {
      await act(at(name), undefined, 'DELETE');
    },
    reviewConfig: async (name, xml, isDraft = false) => {
      // Agents of older versions refuse a body with fields that they do not know.
      const body = isDraft ? { xml, isDraft } : { xml };
      try {
        return await act<ConfigReview>(`${at(name)}/config/review`, body);
      } catch (error) {
        const code = error instanceof HoldfastError ? error.code : null;
        // They cannot check a draft either; what is wrong with it shows when it is applied.
        if (isDraft && code === 'HF-API-001') return { errors: [], warnings: [] };
        if (code !== 'HF-API-003') throw error;
        const errors = await act<ConfigReview['errors']>(`${at(name)}/config/check`, { xml });
        return { errors, warnings: [] };
      }
    },
    prerequisites: (name, draft, doIt) => act(`${at(name)}/prerequisites`, { ...draft, doIt }),
    applyConfig: (name, xml) => act(`${at(name)}/config`, { xml }, 'PUT'),
    drain: (module, node, on) => act(`${at(module)}/drain`, { node, on }),
    power: (module, node, group, power) => act(`${at(module)}/power`, { node, group, power }),
    events: (query = {}) => get(`/events${queryString({ ...query })}`),
    followEvents: (options = {}) => followEvents(target, base, options),
    log: (module, lines) => get(`/log${queryString({ module, lines })}`),
    why: (module) => get(`${at(module)}/why`),
    timing: (query = {}) => get(`/timing${queryString({ ...query })}`),
    detection: () => get('/detection'),
    metrics: async () => (await raw({ method: 'GET', path: '/metrics' })).toString('utf8'),
    clusterStatus: () => get('/cluster'),
    issueToken: (options = {}) => act('/cluster/tokens', options),
    clusterXml: async () =>
      (await raw({ method: 'GET', path: '/cluster/config' })).toString('utf8'),
    checkClusterXml: (xml, scope = 'cluster') =>
      json({
        method: 'POST',
        path: '/cluster/config/check',
        json: { xml, scope },
        // The other servers are asked after this one, and each may test a bucket.
        timeoutMs: (scope === 'node' ? 1 : 3) * readTimeoutMs,
      }),
    // Agents of older versions refuse a body with fields that they do not know.
    applyClusterXml: (xml, scope = 'cluster', force = false, setMs = null) => {
      const more = { ...(force ? { force } : {}), ...(setMs === null ? {} : { setMs }) };
      return act('/cluster/config', { xml, scope, ...more }, 'PUT');
    },
    shutdown: async () => {
      await act('/shutdown', {});
    },
  };
}

function queryString(values: Readonly<Record<string, string | number | null | undefined>>): string {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) {
    if (value !== null && value !== undefined) query.set(name, String(value));
  }
  return query.size === 0 ? '' : `?${query.toString()}`;
}

function targetName(target: AgentTarget): string {
  return 'socketPath' in target ? target.socketPath : target.where;
}

/** Returns the way to the agent, and the headers that every request has. */
async function connect(target: AgentTarget, accept: string) {
  const headers: Record<string, string> = { ...ordererHeaders(target.by?.() ?? null), accept };
  return { headers, to: 'socketPath' in target ? target.socketPath : await target.dial() };
}

/** Sends a request and returns the complete response. Rejects with the original error if the agent sent one. */
export async function exchange(target: AgentTarget, call: Call): Promise<Buffer> {
  const { method, path, json, bytes, timeoutMs: ms = readTimeoutMs } = call;
  const { to, headers } = await connect(target, 'application/json');
  if (bytes !== undefined) headers['content-type'] = 'application/octet-stream';
  const content = bytes === undefined ? { json } : { body: bytes };
  const late = new AbortController();
  const cancel = after(ms, () => late.abort());
  try {
    const answer = await send(to, { method, path, headers, signal: late.signal, ...content });
    const body = await readAll(answer);
    if ((answer.statusCode ?? 500) >= 400) throw errorOf(body, answer.statusCode ?? 500);
    return body;
  } catch (cause) {
    if (!(cause instanceof Error) || cause.name !== 'AbortError')
      throw asHoldfastError(cause, target);
    throw new HoldfastError('HF-API-011', { where: targetName(target), ms });
  } finally {
    cancel();
  }
}

async function readAll(answer: IncomingMessage): Promise<Buffer> {
  const body = await readBody(answer, maxAnswerBytes);
  if (body === null) throw new Error(`the answer exceeds ${maxAnswerBytes} bytes`);
  return body;
}

function asHoldfastError(cause: unknown, target: AgentTarget): HoldfastError {
  if (cause instanceof HoldfastError) return cause;
  const reason = messageOf(cause);
  return new HoldfastError('HF-API-010', { where: targetName(target), reason }, null, cause);
}

/**
 * Recreates the error that the agent sent. If this version does not know its code, the text is
 * kept.
 */
export function errorOf(body: Buffer, status: number): HoldfastError {
  let record: Partial<ErrorRecord> = {};
  try {
    const parsed: unknown = JSON.parse(body.toString('utf8'));
    record = (parsed as { error?: Partial<ErrorRecord> }).error ?? {};
  } catch {
    // The body is not JSON, so only the status code is available.
  }
  const message = record.message ?? `HTTP status ${status}`;
  const place = record.file === undefined ? null : { file: record.file, line: record.line ?? 0 };
  const known = record.code !== undefined && record.code in errorRegistry;
  const code = known ? (record.code as ErrorCode) : 'HF-API-009';
  const error = new HoldfastError(
    code,
    { message: record.code === undefined ? message : `${record.code}: ${message}` },
    place,
  );
  if (known) Object.assign(error, { message, hint: record.hint ?? error.hint });
  return error;
}

async function* followEvents(
  target: AgentTarget,
  base: string,
  options: {
    readonly after?: number;
    readonly module?: string | null;
    readonly signal?: AbortSignal;
  },
): AsyncGenerator<EventRecord, void, void> {
  const query = queryString({ after: options.after, module: options.module });
  const path = `${base}/events/stream${query}`;
  for await (const { kind, data } of followStream(target, path, options.signal)) {
    if (kind === 'message') yield JSON.parse(data) as EventRecord;
  }
}

/** Yields the server-sent events of a path. Ends when `signal` aborts. */
export async function* followStream(
  target: AgentTarget,
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<StreamEvent, void, void> {
  // The signal can abort at any moment, which the compiler does not know.
  const isStopped = (): boolean => signal?.aborted === true;
  if (isStopped()) return;
  const { to, headers } = await connect(target, 'text/event-stream');
  try {
    const answer = await send(to, { path, headers, signal });
    if (answer.statusCode !== 200) {
      throw errorOf(await readAll(answer), answer.statusCode ?? 500);
    }
    // A reader that leaves early destroys the answer, and with it the connection.
    yield* readEventStream(answer);
  } catch (cause) {
    if (isStopped()) return;
    throw asHoldfastError(cause, target);
  }
}
