/** Compares one other server with this one, and sends it what it lacks. */
import { open } from 'node:fs/promises';
import { isIP } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { listedUnits } from '../../checkers/listed-units.ts';
import { isAccessSetting } from '../../machine/observation/rules.ts';
import { joined } from '../../sync/approval.ts';
import type { Difference } from '../../sync/difference.ts';
import { plainFile } from '../../sync/entry.ts';
import { NameExchange } from '../../sync/mentions.ts';
import { runTask } from '../../sync/run.ts';
import type { Scope } from '../../sync/snapshot.ts';
import type { Naming } from '../../sync/tree.ts';
import { throwErrors } from '../../cluster/modules/deploy-request.ts';
import { replicatedDirsOf } from '../../config/conflicts.ts';
import { replyPortsOf } from '../../config/reply-ports.ts';
import type { SyncedServer, SyncOrder } from '../../contract/sync.ts';
import { HoldfastError } from '../../errors.ts';
import { isNameFile } from '../../protect/host-name.ts';
import { inParent } from '../../system/safe-path.ts';
import { leftOut, ownNames, recordOf, type SyncParts } from './parts.ts';
import { installation, reportOf, type Subject } from './report.ts';
import { type Applied, askStep, type Member, type SyncStepOf } from './steps.ts';

const partBytes = 1 << 20;
/** How often, and at what interval, a command asks again while another drill is under way. */
const patience = { tries: 90, everyMs: 2000 };

const openPlain = async (path: string) => inParent(path, (at) => open(at, plainFile));

/** Returns what an installed module keeps equal. It touches no replicated directory. */
export async function scopeOf(parts: SyncParts, module: string): Promise<Scope> {
  const { config } = parts.agent.table.hosted(module);
  const record = await recordOf(parts, module);
  const equal = await parts.agent.observation.keptEqual(module);
  return {
    ...equal,
    compared: config.inspect?.compared ?? [],
    packages: [...equal.packages, ...(replyPortsOf(config).length > 0 ? ['nftables'] : [])],
    units: [...listedUnits(config), ...(record?.everywhere ?? [])],
    users: record?.plan.users ?? [],
    dirs: replicatedDirsOf(config),
    owners: { user: [], group: [] },
    stocks: [],
  };
}

export class Transfer {
  readonly subject: Subject;
  /** The paths in /etc that the last comparison has covered. */
  watched: readonly string[] = [];
  /** The paths that are not approved yet, but in which it has found no difference. */
  alike: readonly string[] = [];
  readonly #parts: SyncParts;
  readonly #scope: Scope;
  readonly #target: Member;
  readonly #widens: boolean;

  /**
   * If the target is new, this server's files replace even those that were edited there. `widens`
   * says that an administrator sees the report, and thereby approves the new paths in it.
   */
  constructor(parts: SyncParts, module: string, scope: Scope, target: Member, widens = false) {
    this.#widens = widens;
    this.subject = { module, source: parts.agent.node, target: target.node };
    this.#parts = parts;
    this.#scope = scope;
    this.#target = target;
  }

  async compare(purpose: SyncStepOf<'compare'>['purpose'], choices: SyncOrder = {}) {
    const parts = this.#parts;
    const { module, target } = this.subject;
    const isFirst = this.#target.isNew;
    const scope = { ...this.#scope, ignored: [...this.#scope.ignored, ...(await leftOut(parts))] };
    const naming = await this.#naming();
    const { include = [], copy = [], adapt = [] } = choices;
    const named = [...include, ...[...copy, ...adapt].filter(isAccessSetting)];
    const taken = await runTask(parts.paths, module, 'snapshot', {
      scope,
      naming,
      isFirst,
      named,
      widens: this.#widens,
    });
    this.watched = taken.watched;
    const order = { module, snapshot: taken.packed, choices, isFirst, purpose };
    const difference = await askStep(parts, target, { step: 'compare', ...order });
    const { agreed, held, unapproved } = difference;
    this.alike = taken.withheld.flatMap(({ path, cause }) =>
      cause === 'unapproved' &&
      unapproved?.includes(path) === false &&
      held.every((one) => one.path !== path)
        ? path
        : [],
    );
    const approval = joined(taken.approval, difference.approval);
    const hasNews = agreed !== null || !isDeepStrictEqual(approval, taken.stored);
    if (purpose !== 'look' && hasNews)
      await runTask(parts.paths, module, 'remember', { agreed, approval });
    const approved = [
      ...named.filter((path) => !taken.stored.named.includes(path)),
      ...taken.added,
    ];
    return { ...difference, held: [...held, ...taken.links], approved };
  }

  /** Sends the files of a staged change. The target checks them against their checksums. */
  async upload(id: string, { uploads }: Difference): Promise<void> {
    const { module, target } = this.subject;
    const { own, other } = await this.#naming();
    const exchange = new NameExchange(own, other);
    const parts: SyncStepOf<'upload'>['parts'] = [];
    const send = () =>
      askStep(this.#parts, target, { step: 'upload', module, id, parts: parts.splice(0) });
    let bytes = 0;
    for (const { path, checksum, isAdapted } of uploads) {
      const file = await openPlain(path).catch(() => {
        throw new HoldfastError('HF-SYNC-005', { path });
      });
      try {
        const chunks = isAdapted
          ? [exchange.adapted(await file.readFile())]
          : (file.createReadStream() as AsyncIterable<Buffer>);
        // An empty file has no chunk.
        parts.push({ checksum, data: '' });
        for await (const chunk of chunks) {
          parts.push({ checksum, data: chunk.toString('base64') });
          bytes += chunk.length + checksum.length;
          if (bytes < partBytes) continue;
          bytes = 0;
          await send();
        }
      } finally {
        await file.close();
      }
    }
    await send();
  }

  async apply(
    id: string,
    { agreedAfter }: Difference,
    rehearsal: SyncStepOf<'apply'>['rehearsal'],
  ): Promise<Applied> {
    const { module, source, target } = this.subject;
    const ask = () =>
      askStep(this.#parts, target, { step: 'apply', module, id, rehearsal, source });
    let applied = await ask();
    for (let tries = 1; applied.outcome === 'postponed' && tries < patience.tries; tries++) {
      await delay(patience.everyMs);
      applied = await ask();
    }
    if ('keptIn' in applied && agreedAfter !== null)
      await runTask(this.#parts.paths, module, 'remember', { agreed: agreedAfter });
    return applied;
  }

  /** Installs what the target lacks, and returns that. */
  async #install() {
    const { module, target } = this.subject;
    const lacks = (await this.compare('look')).lacks.filter((one) => one.isInstallable);
    if (lacks.length > 0) await askStep(this.#parts, target, { step: 'install', module, lacks });
    return lacks;
  }

  /** Does all that an order asks for. Packages come first, because they bring users and files. */
  async carryOut(order: SyncOrder): Promise<SyncedServer> {
    const { subject } = this;
    const { module, target } = subject;
    if (order.dryRun) return reportOf(subject, await this.compare('look', order), order);
    const installed = order.install ? await this.#install() : [];
    const difference = await this.compare('stage', order);
    const { id, renumberings, obstacles } = difference;
    throwErrors(obstacles.slice(0, 1));
    const report = reportOf(subject, difference, {});
    const done = { ...report, changes: [...installed.map(installation), ...report.changes] };
    const notes = [...report.notes];
    if (renumberings.length > 0) {
      const { failed } = await askStep(this.#parts, target, {
        step: 'renumber',
        module,
        renumberings,
      });
      notes.push(...failed.map((unit) => `${unit} has not started again on ${target}.`));
    }
    if (id === null) return { ...done, notes };
    await this.upload(id, difference);
    const applied = await this.apply(id, difference, order.force ? 'none' : 'ifPossible');
    if ('reason' in applied) {
      const code = applied.outcome === 'failed' ? 'HF-RISK-111' : 'HF-SYNC-012';
      throw new HoldfastError(code, { ...subject, reason: applied.reason });
    }
    if (applied.outcome === 'rehearsed') notes.push('A rehearsal has passed with these changes.');
    else if (this.#target.status?.state === 'UP')
      notes.push(
        `Reload the application there, or run \`holdfast restart ${module} -H ${target}\`.`,
      );
    else if (!this.#target.isNew) notes.push('These changes have not been rehearsed.');
    return { ...done, notes, keptIn: applied.keptIn };
  }

  /** An application that sees one host name on both servers needs that name in its files too. */
  async #naming(): Promise<Naming> {
    const { module } = this.subject;
    const { files = [] } = (await recordOf(this.#parts, module)) ?? {};
    const isPinned = files.some(({ path }) => isNameFile(path, module));
    // Under another key, a name has no counterpart for which it would be exchanged.
    const own = Object.entries(ownNames(this.#parts)).map(
      ([key, name]) => [isPinned && isIP(name) === 0 ? `own ${key}` : key, name] as const,
    );
    return { own: Object.fromEntries(own), other: this.#target.names };
  }
}
