/** Accepts the order `sync`, takes it to the server whose files count, and serves `protect`. */
import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { isPrimary } from '../../contract/primary.ts';
import { isWithin, orNull } from '../../machine/places.ts';
import { isCommonFolder, isIdentity } from '../../machine/observation/rules.ts';
import { isRenewable } from '../../sync/approval.ts';
import { runTask } from '../../sync/run.ts';
import type { Scope } from '../../sync/snapshot.ts';
import type { UsedFiles } from '../../contract/observation.ts';
import type { Protection } from '../../contract/protection.ts';
import type { Synced, SyncedServer, SyncOrder } from '../../contract/sync.ts';
import { HoldfastError } from '../../errors.ts';
import { checkModuleName } from '../../module/name.ts';
import { unique } from '../../protect/commands.ts';
import type { Synchroniser } from '../../protect/servers.ts';
import { enlist, enlistment } from './enlist.ts';
import { Follower } from './follower.ts';
import { withApproval } from './listing.ts';
import { configOf, leftOut, recordOf, statusOf, type SyncParts } from './parts.ts';
import { askStep, type Member, post, type SyncStep } from './steps.ts';
import { Target } from './target.ts';
import { scopeOf, Transfer } from './transfer.ts';

/** A first copy may take days. */
const orderMs = 14 * 86_400_000;
/** The risks of a server that has only just changed, and how long the answer waits for their end. */
const passing = ['HF-RISK-004', 'HF-RISK-011', 'HF-RISK-019', 'HF-RISK-106', 'HF-RISK-120'];
const settleMs = 60_000;

const wrong = (value: string, expected: string) =>
  new HoldfastError('HF-SYNC-002', { value, expected });

const isFolder = (path: string): boolean => orNull(() => statSync(path).isDirectory()) === true;

/** Accepts an order as people write it. Throws HF-SYNC-002. */
export function tidied(order: SyncOrder, known: readonly string[]): SyncOrder {
  const server = (text: string): string => {
    const name = known.find((one) => one.toLowerCase() === text.trim().toLowerCase());
    if (name === undefined) throw wrong(text, `one of the servers ${known.join(', ')}`);
    return name;
  };
  const path = (text: string): string => {
    if (!text.startsWith('/')) throw wrong(text, 'an absolute path');
    return resolve(text);
  };
  const [copy, adapt] = [order.copy?.map(path), order.adapt?.map(path)];
  const twice = copy?.find((one) => adapt?.includes(one));
  if (twice !== undefined) throw wrong(twice, 'possible with both --copy and --adapt');
  const include = order.include?.map(path);
  const wide = include?.find((one) => isIdentity(one) || (isCommonFolder(one) && isFolder(one)));
  if (wide !== undefined)
    throw wrong(wide, 'possible with --include, because it belongs to the whole server');
  const to =
    order.to && unique(order.to.flatMap((text) => text.match(/[^\s,;]+/g) ?? '').map(server));
  return {
    ...order,
    ...(include && { include }),
    copy,
    adapt,
    to,
    from: order.from === undefined ? undefined : server(order.from),
  };
}

/** Returns the server whose files count: a mirror's primary, or the chosen member of a farm. */
function sourceOf(module: string, members: readonly Member[], me: string, { from, to }: SyncOrder) {
  if (members.some(({ node, status }) => node === me && status?.mode === 'light'))
    throw wrong(module, 'a mirror or a farm');
  const serving = members
    .filter(({ status }) => (status?.mode === 'farm' ? status.state === 'UP' : isPrimary(status)))
    .map(({ node }) => node);
  const choice = serving.filter((node) => !to?.includes(node));
  if (serving.length === 0) throw new HoldfastError('HF-SYNC-001', { module });
  if (from !== undefined && !serving.includes(from)) throw wrong(from, `serving ${module}`);
  const source = from ?? (choice.includes(me) ? me : choice[0]);
  if (source === undefined || !choice.includes(source))
    throw wrong(source ?? serving.join(), 'possible for --to, because its files count');
  return source;
}

export class SyncService implements Synchroniser {
  readonly #parts: SyncParts;
  readonly #target: Target;
  readonly #follower: Follower;

  constructor(parts: SyncParts) {
    this.#parts = parts;
    this.#target = new Target(parts);
    this.#follower = new Follower(parts);
  }

  start(): void {
    this.#parts.agent.reviewInspections((...what) => this.#follower.review(...what));
    void this.#target.resume();
  }

  step(step: SyncStep): Promise<object> {
    return this.#target.carryOut(step);
  }

  async prepare(module: string, node: string, given: Scope | null, order: SyncOrder) {
    const member = { ...(await this.#describe(module, node)), isNew: true };
    if (given === null) this.#follower.onPrepared(module);
    const scope = given ?? (await scopeOf(this.#parts, module));
    // Only the plan shows paths to the administrator.
    const transfer = new Transfer(this.#parts, module, scope, member, order.dryRun);
    const work = () => transfer.carryOut({ ...order, force: true });
    // A change that follows by itself would be staged in the same folder.
    const report = await (order.dryRun ? work() : this.#follower.pausedFor(module, work));
    // The plan has announced these, although only the start could reveal where they lie.
    const certificates = transfer.alike.filter(isRenewable);
    if (given === null && certificates.length > 0 && isPrimary(statusOf(this.#parts, module)))
      await this.approve(module, certificates);
    return report;
  }

  approve(module: string, shown: readonly string[]): Promise<void> {
    return runTask(this.#parts.paths, module, 'remember', { agreed: null, approval: { shown } });
  }

  /** Adds to a list of files what is copied besides, and what is held back. */
  async explain(module: string, used: UsedFiles): Promise<UsedFiles> {
    const scope = await scopeOf(this.#parts, module);
    const ignored = [...scope.ignored, ...(await leftOut(this.#parts))];
    const found = await runTask(this.#parts.paths, module, 'outline', { ...scope, ignored });
    return { ...used, files: withApproval(used.files, found) };
  }

  async sync(module: string, given: SyncOrder): Promise<Synced> {
    checkModuleName(module);
    const { agent, deployer } = this.#parts;
    const known = agent.cluster().config.nodes.map(({ name }) => name);
    const order = tidied(given, known);
    const answers = await Promise.allSettled(known.map((node) => this.#describe(module, node)));
    const members = answers.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    const failures = answers.map((one) =>
      one.status === 'rejected' ? (one.reason as Error) : null,
    );
    const older = failures.find(
      (one) => one instanceof HoldfastError && one.code === 'HF-SYNC-003',
    );
    if (older && members.length === 1) throw older;
    const source = sourceOf(module, members, agent.node, order);
    if (source !== agent.node) {
      const isFarm = members.some(({ status }) => status?.mode === 'farm');
      const joins = isFarm && members.some(({ node, isNew }) => node === agent.node && isNew);
      const passed = { ...order, from: source, to: order.to ?? (joins ? [agent.node] : undefined) };
      return post(this.#parts, source, `/modules/${module}/sync`, passed, orderMs);
    }
    const nodes = await this.#targetsOf(module, members, order);
    for (const path of order.include ?? []) {
      const all = configOf(this.#parts, module)?.inspect?.ignored ?? [];
      const ignored = all.find((one) => isWithin(path, [one]));
      if (ignored !== undefined) throw new HoldfastError('HF-SYNC-013', { path, module, ignored });
    }
    const work = () => this.#syncAll(module, nodes, order);
    const servers = order.dryRun
      ? await work()
      : await agent.table.operations.run({ kind: 'sync', modules: [module] }, async (operation) => {
          await operation.claim([module]);
          operation.report('waiting for an earlier change of the module');
          return deployer.inTurn(module, () => {
            operation.report(`bringing ${nodes.join(', ')} up to date`);
            return this.#follower.pausedFor(module, work);
          });
        });
    const changed = servers.some(({ changes }) => changes.length > 0);
    const protection = order.dryRun ? null : await this.#verdict(module, changed).catch(() => null);
    return { changed, module, source, servers, protection };
  }

  #describe(module: string, node: string): Promise<Member> {
    if (node === this.#parts.agent.node) return this.#target.describe(module);
    return askStep(this.#parts, node, { step: 'describe', module });
  }

  async #targetsOf(module: string, members: readonly Member[], { to }: SyncOrder) {
    const { agent } = this.#parts;
    const { service, servers } = agent.table.hosted(module).config;
    const others = agent.cluster().config.nodes.filter(({ name }) => name !== agent.node);
    const has = (name: string) =>
      members.some(({ node, status }) => node === name && status !== null);
    if (service.mode === 'mirror') {
      const pair = others.filter(({ id }) => servers.includes(id)).map(({ name }) => name);
      const stranger = to?.find((name) => !pair.includes(name) && !has(name));
      if (stranger !== undefined) throw wrong(stranger, `a server of the mirror ${module}`);
      return to ?? pair;
    }
    const listed = (await recordOf(this.#parts, module))?.plan.servers;
    const mayHave = (name: string) =>
      listed?.includes(name) ?? members.every((one) => one.node !== name);
    return to ?? others.map(({ name }) => name).filter((name) => has(name) || mayHave(name));
  }

  async #syncAll(module: string, nodes: readonly string[], order: SyncOrder) {
    const { stocks = [] } = await this.#parts.agent.inspect(module);
    const scope = { ...(await scopeOf(this.#parts, module)), owners: null, stocks };
    // The name may be mistyped. It is no error, because the file may have to be removed elsewhere.
    const absent = (order.include ?? [])
      .filter((path) => !existsSync(path))
      .map((path) => `${path} does not exist on ${this.#parts.agent.node}.`);
    const servers: SyncedServer[] = [];
    for (const node of nodes) {
      const report = await this.#syncOne(module, node, scope, order).catch((error: unknown) => {
        // One member of a farm must not keep the others from being changed.
        if (nodes.length === 1 || !(error instanceof HoldfastError)) throw error;
        const remaining = [{ ...error.toRecord(), subject: node }];
        return { node, changes: [], remaining, notes: [], keptIn: null };
      });
      servers.push({ ...report, notes: [...absent, ...report.notes] });
    }
    return servers;
  }

  async #syncOne(
    module: string,
    node: string,
    scope: Scope,
    order: SyncOrder,
  ): Promise<SyncedServer> {
    const parts = this.#parts;
    const found = await this.#describe(module, node);
    const isRestored = !found.hasRecord && (await recordOf(parts, module)) !== undefined;
    // A member of a farm that serves must not be stopped for that.
    const member = isRestored && found.status?.state !== 'UP' ? { ...found, isNew: true } : found;
    const transfer = new Transfer(parts, module, scope, member, true);
    if (!member.isNew) {
      const report = await transfer.carryOut(order);
      const isAhead = report.remaining.some(({ code }) => code === 'HF-RISK-113');
      if (!isAhead || member.status?.state !== 'UP') return report;
      const note = `\`holdfast sync ${module} --from ${node}\` brings its edits to the others.`;
      return { ...report, notes: [...report.notes, note] };
    }
    // Files that arrive before their package would get in the way of its installation.
    const preview = await transfer.carryOut({ ...order, dryRun: true });
    const isBlocked = preview.remaining.some(({ code }) => code === 'HF-SYNC-009');
    if (isBlocked && !order.dryRun && !order.force)
      return { ...preview, changes: [], approved: [] };
    const report = order.dryRun ? preview : await transfer.carryOut({ ...order, force: true });
    const { config } = parts.agent.table.hosted(module);
    // A standby is useful even so, but a member of a farm would serve clients with the wrong files.
    const waits = config.service.mode === 'farm' && report.remaining.length > 0 && !order.force;
    if (waits && !order.dryRun) return report;
    if (!order.dryRun) await enlist(parts, module, member);
    return { ...report, changes: [...report.changes, ...enlistment(config)] };
  }

  async #verdict(module: string, hasChanged: boolean): Promise<Protection> {
    const { protection } = this.#parts.agent;
    let verdict = await protection.inspect(module);
    const isSettling = ({ risks }: Protection): boolean =>
      hasChanged && risks.length > 0 && risks.every(({ reason }) => passing.includes(reason.code));
    for (
      const endMs = performance.now() + settleMs;
      isSettling(verdict) && performance.now() < endMs;
    ) {
      await delay(250);
      verdict = statusOf(this.#parts, module)?.protection ?? verdict;
    }
    return verdict;
  }
}
