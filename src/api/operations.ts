/**
 * Orders that go on when their caller has gone. A stop can take as long as the scripts of the module, and proxies
 * and browsers give up much earlier. A caller that sends `Prefer: respond-async` receives an operation instead of the
 * answer, and can ask for its end as often as necessary.
 */
import { createHash, randomBytes } from 'node:crypto';
import { HoldfastError } from '../errors.ts';
import type { Operation } from '../contract/answers/operation.ts';
import { errorAnswer } from './validation.ts';
import { maxArchiveBytes, mayDo, type Role, type Route, type RouteRequest } from './route.ts';
import { within } from '../system/time-limit.ts';

const keptMax = 200;
/** How long the summary of the server shows an operation that has ended. */
const shownMs = 60_000;
/** A second click follows the first one within this time. */
const doubleClickMs = 2000;

/**
 * These orders do something again if they are repeated on purpose, for instance because a file was changed or another
 * order has been given in the meantime. A repetition that comes later than a double click is therefore given to the
 * agent.
 */
const repeatable: ReadonlySet<string> = new Set([
  'start',
  'stop',
  'forcestop',
  'restart',
  'stopstart',
]);

interface Kept {
  readonly operation: Operation;
  /** The same for the same order for the same module; null if each order has an effect of its own. */
  readonly key: string | null;
  /** The role that the route needs, and therefore also its result. */
  readonly role: Role;
  readonly ended: Promise<void>;
}

export interface OperationsOptions {
  readonly node: string;
  /** Called whenever an operation begins or ends. */
  readonly changed: () => void;
}

export class Operations {
  readonly #options: OperationsOptions;
  /** Oldest first. */
  readonly #kept = new Map<string, Kept>();

  constructor(options: OperationsOptions) {
    this.#options = options;
  }

  /** Returns all operations without their results, oldest first. */
  list(): readonly Operation[] {
    return [...this.#kept.values()].map(({ operation }) => ({ ...operation, result: null }));
  }

  /** Returns the operations that are running or have ended recently, oldest first. */
  recent(): readonly Operation[] {
    const fromMs = Date.now() - shownMs;
    return this.list().filter(({ endedWallMs }) => endedWallMs === null || endedWallMs > fromMs);
  }

  /**
   * Returns an operation, after waiting up to `waitMs` for its end. The result is left out for callers who could not
   * have given the order. Throws HF-API-020.
   */
  async read(id: string, waitMs: number, role: Role): Promise<Operation> {
    const kept = this.#find(id);
    if (waitMs > 0 && kept.operation.state === 'running')
      await within(waitMs, kept.ended, () => null);
    const { operation } = this.#kept.get(id) ?? kept;
    return mayDo(role, kept.role) ? operation : { ...operation, result: null };
  }

  /**
   * Begins an order, or returns the operation that is already carrying out the same order. Throws HF-API-021 if too
   * many are running.
   */
  begin(route: Route, request: RouteRequest, by: string, run: () => Promise<unknown>): Operation {
    const verb = verbOf(route);
    const key = keyOf(route, request);
    const same = this.#running(key, verb);
    if (same !== null) return same;
    this.#makeRoom();
    const id = randomBytes(8).toString('hex');
    const operation: Operation = {
      id,
      node: this.#options.node,
      module: request.params['module'] ?? null,
      verb,
      by,
      startedWallMs: Date.now(),
      endedWallMs: null,
      state: 'running',
      error: null,
      result: null,
    };
    const role = route.roleFor?.(request.body) ?? route.role ?? 'admin';
    const end = (what: Partial<Operation>): void => {
      const kept = this.#kept.get(id);
      if (kept === undefined) return;
      const ended = { ...kept.operation, ...what, endedWallMs: Date.now() };
      this.#kept.set(id, { ...kept, operation: ended });
      this.#options.changed();
    };
    const ended = run().then(
      (result) => end({ state: 'done', result }),
      (cause: unknown) => {
        const { error } = errorAnswer(cause, route.limit ?? maxArchiveBytes).body;
        end({ state: 'failed', error });
      },
    );
    this.#kept.set(id, { operation, key, role, ended });
    this.#options.changed();
    return operation;
  }

  #find(id: string): Kept {
    const kept = this.#kept.get(id);
    if (kept === undefined) throw new HoldfastError('HF-API-020', { id: id.slice(0, 64) });
    return kept;
  }

  #running(key: string | null, verb: string): Operation | null {
    if (key === null) return null;
    for (const { key: other, operation } of this.#kept.values()) {
      if (other !== key || operation.state !== 'running') continue;
      const isLate = Date.now() - operation.startedWallMs > doubleClickMs;
      if (!(isLate && repeatable.has(verb))) return operation;
    }
    return null;
  }

  #makeRoom(): void {
    if (this.#kept.size < keptMax) return;
    const oldest = [...this.#kept].find(([, { operation }]) => operation.state !== 'running');
    if (oldest === undefined) throw new HoldfastError('HF-API-021', { limit: keptMax });
    this.#kept.delete(oldest[0]);
  }
}

/** Returns whether the caller wants an operation instead of waiting for the answer. */
export function wantsOperation(
  route: Pick<Route, 'method' | 'open'>,
  prefer: string | string[] | undefined,
): boolean {
  if (route.method === 'GET' || route.open === true) return false;
  const wishes = [prefer ?? []].flat().flatMap((text) => text.split(','));
  return wishes.some((wish) => wish.trim().toLowerCase() === 'respond-async');
}

/**
 * Returns the address of an operation in relation to that of the order. It holds through the node proxy, and below
 * any path of a reverse proxy.
 */
export function locationOf(route: Route, { id }: Operation): string {
  const depth = route.path.split('/').length - 2;
  return `${'../'.repeat(depth)}operations/${id}`;
}

/** Returns the last part of a route that is a word, or `uninstall`, which has none. */
export function verbOf({ method, path }: Route): string {
  const last = path.split('/').at(-1) ?? '';
  if (!last.startsWith(':')) return last;
  return method === 'DELETE' ? 'uninstall' : method.toLowerCase();
}

function keyOf({ method, path }: Route, request: RouteRequest): string | null {
  const { params, query, body, archive } = request;
  // Orders for no module, such as one for a token, have another answer each time.
  if (params['module'] === undefined) return null;
  // Two hundred configurations would take 100 MB.
  const text = JSON.stringify([method, path, params, query, body]);
  return createHash('sha256').update(text).update(archive).digest('hex');
}
