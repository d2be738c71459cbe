/**
 * The operations that are running on this server, and the rule for their conflicts. An operation enters the table
 * before it asks the other servers, so that of two servers that begin at once, one sees the other.
 */
import type { ModuleStatus } from '../contract/agent.ts';
import { type Activity, activityNames } from '../contract/planned-work.ts';
import {
  type OperationKind,
  operationNames,
  type OperationProgress,
  type RunningOperation,
} from '../contract/running-operations.ts';
import { HoldfastError } from '../errors.ts';
import { orderer } from './journal/order-context.ts';

/** A move takes an application away from a server, and a set-up changes what the servers have installed. */
const roles = {
  liveDrill: 'move',
  evacuation: 'move',
  return: 'move',
  upgrade: 'move',
  restore: 'move',
  protect: 'setUp',
  unprotect: 'setUp',
  sync: 'setUp',
  rehearsal: 'rehearsal',
  order: 'order',
  backup: 'background',
  prune: 'background',
  backupRehearsal: 'background',
  replacement: 'background',
} as const satisfies Record<OperationKind, string>;

export type Claim = Pick<RunningOperation, 'kind' | 'modules'>;

/** What a server's status says about its operations. Older versions report only `activity`. */
export interface ServerOperations {
  readonly node: string;
  readonly modules: readonly Pick<ModuleStatus, 'name' | 'activity' | 'operations'>[];
  readonly operations?: readonly RunningOperation[];
}

const concerns = ({ modules }: Claim, module: string): boolean => modules?.includes(module) ?? true;

/**
 * A move needs its modules for itself. Set-ups wait for each other in the deployer, a rehearsal gives way, and the
 * gate of a mirror chooses between two restores. A plain order is never refused, so an operator can always intervene.
 */
export function conflicts(wanted: Claim, running: Claim): boolean {
  if (wanted.modules?.some((name) => concerns(running, name)) === false) return false;
  if (wanted.kind === 'restore' && running.kind === 'restore') return false;
  const [role, other] = [roles[wanted.kind], roles[running.kind]];
  if (role === 'move') return other === 'move' || other === 'setUp';
  return other === 'move' && (role === 'setUp' || role === 'rehearsal');
}

/** Returns whether a new agent would break an operation off. Background work repeats by itself. */
export const needsAgent = ({ kind }: Claim): boolean =>
  roles[kind] === 'move' || roles[kind] === 'setUp' || roles[kind] === 'order';

/** A set-up fails if the agent of one of its servers is away for long. */
export const isSetUp = ({ kind }: Claim): boolean => roles[kind] === 'setUp';

type Titled = Claim & Pick<RunningOperation, 'title'>;

export function operationsOf(server: ServerOperations): readonly Titled[] {
  return (
    server.operations ??
    server.modules.flatMap<Titled>(
      ({ name, activity: kind, operations }) =>
        operations ?? (kind ? [{ kind, modules: [name], title: activityNames[kind] }] : []),
    )
  );
}

function refusal(node: string, wanted: Claim, { title, modules }: Titled) {
  const shared = wanted.modules?.find((name) => modules?.includes(name) ?? true);
  const module = shared ?? modules?.[0] ?? 'the modules';
  return new HoldfastError('HF-DRILL-050', { module, node, what: title });
}

/** Throws HF-DRILL-050 if an operation on one of these servers excludes the wanted one, by default a move of everything. */
export function checkIdle(
  servers: readonly ServerOperations[],
  wanted: Claim = { kind: 'evacuation', modules: null },
): void {
  for (const server of servers) {
    const rival = operationsOf(server).find((one) => conflicts(wanted, one));
    if (rival !== undefined) throw refusal(server.node, wanted, rival);
  }
}

export interface OperationHandle {
  readonly signal: AbortSignal;
  readonly report: (progress: OperationProgress | string) => void;
  /** Names the modules, and rejects with HF-DRILL-050 if an operation on any server excludes this one there. */
  claim(modules: Claim['modules']): Promise<void>;
  readonly end: () => void;
}

interface Row {
  operation: RunningOperation;
  readonly abort: AbortController;
  /** The request that has begun it, or null. */
  readonly request: unknown;
  readonly isShown: boolean;
}

export class OperationTable {
  /** Returns the status of the other servers that answer. It is set once they can be asked. */
  others: () => Promise<readonly ServerOperations[]> = async () => [];
  readonly #node: string;
  readonly #rows = new Set<Row>();

  constructor(node: string) {
    this.#node = node;
  }

  /** Returns what people should see, oldest first. An order that has begun an operation is shown only as that. */
  list(module?: string): readonly RunningOperation[] {
    const rows = [...this.#rows];
    const isReplaced = ({ operation, request }: Row): boolean =>
      operation.kind === 'order' &&
      rows.some((one) => one.request === request && one.operation.kind !== 'order');
    return rows
      .filter((row) => row.isShown && !isReplaced(row))
      .map(({ operation }) => operation)
      .filter((one) => module === undefined || isFor(one, module));
  }

  /** True while a new agent would break something off, even a step that another server has asked for. */
  get needsAgent(): boolean {
    return [...this.#rows].some(({ operation }) => needsAgent(operation));
  }

  /** Returns the drill or evacuation of a module, which is all that older versions know of the table. */
  activityOf(module: string): Activity | undefined {
    const kinds = this.list(module).flatMap(({ kind }) => (isActivity(kind) ? kind : []));
    return kinds.find((kind) => kind !== 'rehearsal') ?? kinds[0];
  }

  /** Throws HF-DRILL-050 if an operation on this server excludes this one. */
  begin(wanted: Claim): OperationHandle {
    this.#check(wanted, null);
    return this.track(wanted);
  }

  /** Does work as an operation. Rejects as `begin` throws. */
  async run<T>(wanted: Claim, work: (operation: OperationHandle) => Promise<T>): Promise<T> {
    const operation = this.begin(wanted);
    try {
      return await work(operation);
    } finally {
      operation.end();
    }
  }

  /** Enters work that cannot be refused. */
  track(
    { kind, modules }: Claim,
    { title = operationNames[kind], caller = orderer(), isShown = true }: TrackOptions = {},
  ): OperationHandle {
    const by = caller?.person ?? '';
    const operation = { kind, title, modules, by, startedWallMs: Date.now(), progress: null };
    const row: Row = { operation, abort: new AbortController(), request: caller, isShown };
    this.#rows.add(row);
    return {
      signal: row.abort.signal,
      report(step) {
        const progress = typeof step === 'string' ? { step, doneBytes: 0, totalBytes: null } : step;
        row.operation = { ...row.operation, progress };
      },
      claim: async (claimed) => {
        this.#check({ kind, modules: claimed }, row);
        row.operation = { ...row.operation, modules: claimed };
        checkIdle(await this.others(), row.operation);
      },
      end: () => void this.#rows.delete(row),
    };
  }

  /** Aborts the signals of a module's operations of one kind. */
  cancel(kind: OperationKind, module: string, reason: Error): void {
    for (const { operation, abort } of this.#rows)
      if (operation.kind === kind && concerns(operation, module)) abort.abort(reason);
  }

  #check(wanted: Claim, own: Row | null): void {
    for (const row of this.#rows) {
      const { operation } = row;
      // A module has only one sandbox on each server.
      const isSecond =
        wanted.kind === 'rehearsal' &&
        operation.kind === 'rehearsal' &&
        wanted.modules?.some((name) => concerns(operation, name));
      if (row !== own && (isSecond || conflicts(wanted, operation)))
        throw refusal(this.#node, wanted, operation);
    }
  }
}

interface TrackOptions {
  readonly title?: string;
  readonly caller?: ReturnType<typeof orderer>;
  readonly isShown?: boolean;
}

const isActivity = (kind: OperationKind): kind is Activity => kind in activityNames;

/** Of the operations that concern the whole server, only the moves concern each module. */
const isFor = (operation: Claim, module: string): boolean =>
  operation.modules?.includes(module) ?? roles[operation.kind] === 'move';
