/** What a route of the API is. The server, the checks and the OpenAPI description work with this form. */
import * as z from 'zod';
import type { Alerts } from '../agent/alerts/active-alerts.ts';
import type { Restores } from '../operations/backup/restores.ts';
import type { Backups } from '../operations/backup/service.ts';
import type { Agent } from '../contract/agent.ts';
import type { AuditTrail } from '../agent/journal/audit-trail.ts';
import type { NodeHistory } from '../agent/history/history.ts';
import type { Journal } from '../agent/journal/journal.ts';
import type { AlertCommands } from '../contract/alert-delivery.ts';
import type { DrillCommands, EvacuationCommands } from '../contract/planned-work.ts';
import type { UpgradeCommands } from '../contract/upgrade.ts';
import type { Replacement } from '../agent/upgrade/agent-replacement.ts';
import type { FileAnswers, JsonAnswers, PrivateAnswers, StreamAnswers } from './answers.ts';
import type { ClusterService } from '../cluster/membership/service.ts';
import type { Deployer } from '../cluster/modules/deployer.ts';
import type { Paths } from '../system/paths.ts';
import type { Protector } from '../protect/protector.ts';
import type { SyncService } from '../operations/sync/service.ts';
import type { Tracer } from '../trace/tracer.ts';
import type { Views } from './views.ts';
import type { PeopleService } from '../cluster/users/service.ts';
import type { KeyService } from '../cluster/keys/service.ts';
import type { Role } from '../contract/role.ts';
import type { ServerService } from '../cluster/membership/server-commands.ts';
import type { Orderer } from '../contract/caller-headers.ts';

export { mayDo, type Role, roles } from '../contract/role.ts';

/** Maximum size of a module archive in bytes. */
export const maxArchiveBytes = 16 * 1024 * 1024;
/** Maximum size of configuration files and commands in bytes. */
export const maxJsonBytes = 1024 * 1024;

/** Who sent a request. `role` is null if they have no rights. */
export interface Caller extends Orderer {
  readonly role: Role | null;
  /** How the request arrived: `local`, `console`, or the address that has called the HTTPS port. */
  readonly via?: string;
}

/**
 * What a route handler receives. Everything except `archive` has been checked against the route's
 * schemas.
 */
export interface RouteRequest<Query = unknown, Body = unknown> {
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly body: Body;
  /** The body if the route has `archive`, otherwise empty. */
  readonly archive: Uint8Array;
  /** Address of the caller; empty for the unix socket. */
  readonly from: string;
  readonly caller: Caller;
}

/** The types of all answers, by the names that routes use. */
export type Answers = JsonAnswers & StreamAnswers & FileAnswers & PrivateAnswers;
export type AnswerName = keyof Answers;

export interface RouteAnswer<T = unknown> {
  readonly body: T;
  /** application/json by default. */
  readonly type?: string;
}

interface RouteOf<Name extends AnswerName, Query = unknown, Body = unknown> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Path below /api/v1, with :name for parameters. */
  readonly path: string;
  readonly summary: string;
  /** The type of what `handle` returns; see answers.ts. */
  readonly answer: Name;
  /** If true, callers without a certificate are answered too. */
  readonly open?: boolean;
  /** If true, only the console's process can use the route, and does so on behalf of nobody. */
  readonly console?: boolean;
  /** The least role that may use the route; `admin` by default. */
  readonly role?: Role;
  /**
   * The role that a request with this body needs, if some need more than `role`: for instance, an
   * order that discards data.
   */
  readonly roleFor?: (body: Body) => Role;
  /**
   * Which requests the audit lists. By default, these are all except those with GET. `console`: only those from a
   * browser, because programs send them all the time.
   */
  readonly audit?: 'never' | 'console';
  /** The fields of the body that the audit shows. Never name a secret here. */
  readonly shown?: readonly string[];
  readonly query?: z.ZodType<Query>;
  readonly body?: z.ZodType<Body>;
  /** If true, the body is a module archive (application/octet-stream). */
  readonly archive?: boolean;
  /** Maximum size of the body in bytes; maxJsonBytes by default. */
  readonly limit?: number;
  readonly handle: (
    request: RouteRequest<Query, Body>,
  ) => Promise<RouteAnswer<Answers[Name]>> | RouteAnswer<Answers[Name]>;
}

/** A route, whose handler must return the type that `answer` names. */
export type Route = { readonly [Name in AnswerName]: RouteOf<Name> }[AnswerName];

/**
 * Declares a route that takes a query or a body. Its functions receive the types that its schemas
 * produce, and `shown` can only name fields of the body.
 */
export function route<Name extends AnswerName, Query = null, Body = null>(
  declared: RouteOf<Name, Query, Body> & { readonly shown?: readonly NoInfer<keyof Body>[] },
): Route {
  // The table can forget these types, because the server passes a route only what its schemas return.
  return declared as Route;
}

export interface RouteContext {
  readonly agent: Agent;
  /** Missing where there is no real server for the doctor to check. */
  readonly serverPaths?: Paths;
  readonly cluster: ClusterService;
  readonly servers: ServerService;
  readonly keyService?: KeyService;
  readonly views: Views;
  readonly people: PeopleService;
  readonly past: NodeHistory;
  /** The orders that this server received through the API. */
  readonly audit: Journal;
  /** Missing where the audit does not go to the system's journal too. */
  readonly trail?: AuditTrail | undefined;
  readonly alerts: Alerts;
  readonly alertDesk: AlertCommands;
  readonly upgrade: UpgradeCommands;
  /** Missing where the agent has no socket of its own. */
  readonly deployer?: Deployer;
  readonly protector?: Protector;
  readonly sync?: SyncService;
  readonly backups?: Backups;
  readonly restores?: Restores;
  readonly tracer?: Tracer;
  readonly drills?: DrillCommands;
  readonly evacuation?: EvacuationCommands;
  /** Missing where no holdfastd would start another agent. */
  readonly replacement?: Replacement;
  /** Throws HF-CLUSTER-013 if an address sends too many requests. */
  readonly limitJoin: (from: string) => void;
}

/** The name of a module or server in a body or query. */
export const name = z.string().min(1).max(64);
export const xml = z.string().max(512 * 1024);
/** The attributes of an element in a configuration file. */
export const attributes = z
  .record(z.string().regex(/^\w{1,64}$/), z.string().trim().max(1024))
  .default({});
export const Empty = z.strictObject({});
export const count = (least: number, most: number, preset: number) =>
  z.coerce.number().int().min(least).max(most).default(preset);

export const json = <const T>(body: T): RouteAnswer<T> => ({ body });
export const text = (body: string, type = 'text/plain; charset=utf-8'): RouteAnswer<string> => ({
  body,
  type,
});
export const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

/** Returns the module that the path of a request names. */
export const of = (params: Readonly<Record<string, string>>): string => params['module'] ?? '';
