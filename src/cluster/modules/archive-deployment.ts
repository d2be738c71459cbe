/** The deployment of archives, for `module install --start`, `float`, `watch` and the console. */
import type { ModuleStatus } from '../../contract/agent.ts';
import type { Deployed, DeployOrder, StartMode } from '../../contract/deployment.ts';
import { HoldfastError } from '../../errors.ts';
import { packagedConfig } from '../../module/package.ts';
import { ManyErrors, recordsOf } from './all-or-none.ts';
import {
  deploy,
  type Deployment,
  hasFailed,
  lacksPrimary,
  type Stage,
  whyNotReady,
} from './deployment.ts';
import { statusOn } from './reach.ts';
import {
  type Change,
  digestOf,
  hasCode,
  packed,
  servingLast,
  type Site,
  stopOn,
  undoChanges,
} from './undo.ts';

export interface ArchivePorts extends Site {
  readonly stages: (deployment: ArchiveDeployment) => Promise<readonly Stage[]>;
  /** Stores what is to be undone. Without it, a crash leaves the servers as they are. */
  readonly save?: ((changes: readonly Change[]) => Promise<void>) | undefined;
}

interface Member {
  readonly node: string;
  readonly archive: Uint8Array | 'installed' | null;
  readonly before: ModuleStatus | null;
}

/** Returns the order to give some servers the same archive. */
export const orderFor = <Mode extends StartMode>(
  archive: Uint8Array,
  nodes: readonly string[],
  start: Mode,
  replace = false,
): DeployOrder & { readonly start: Mode } => ({
  archives: [Buffer.from(archive).toString('base64')],
  servers: nodes.map((node) => ({ node, archive: 0 })),
  start,
  replace,
  stopFirst: false,
});

export class ArchiveDeployment implements Deployment {
  /** The servers that are to have the module. */
  readonly nodes: readonly string[];
  readonly primary: string | undefined;
  readonly notes: string[] = [];
  changed = false;
  readonly #ports: ArchivePorts;
  readonly #order: DeployOrder;
  readonly #changes = new Map<string, Change>();
  /** What an undo leaves in place, in sentences. */
  readonly #exceptions: string[] = [];
  /** The units of the module that ran on each server before it started. */
  readonly #ranBefore = new Map<string, readonly string[]>();
  #members: readonly Member[] = [];
  #failedOn: string | null = null;

  constructor(ports: ArchivePorts, order: DeployOrder) {
    this.#ports = ports;
    this.#order = order;
    this.primary = order.primary;
    this.nodes = order.servers.filter(({ archive }) => archive !== null).map(({ node }) => node);
  }

  async run(): Promise<Deployed> {
    const errors = await deploy(this).then(() => [], recordsOf);
    return { changed: this.changed, notes: this.notes, errors, failedOn: this.#failedOn };
  }

  /** Returns whether this deployment has brought the module to a server. */
  isNew(node: string): boolean {
    return this.#changes.get(node)?.remove === true;
  }

  /**
   * Must be called before a second server of a mirror starts. From then on, only the state of the
   * module tells which copy is the newer one, so an undo stops it and does not remove it.
   */
  async keepInstalled(): Promise<void> {
    const fresh = [...this.#changes.values()].filter(({ remove }) => remove);
    if (fresh.length === 0) return;
    await this.#note(...fresh.map((change) => ({ ...change, remove: false })));
    this.#exceptions.push(
      `The mirror is stopped on ${fresh.map(({ node }) => node).join(' and ')}, but stays installed, because it knows which copy is the newer one.`,
    );
  }

  /** Creates the directories that are missing. */
  async prepare(): Promise<void> {
    const installed = { template: null, xml: null };
    for (const node of this.nodes) {
      await this.#on(node, async (server) => {
        await server.prerequisites(this.#ports.module, installed, true).catch((error: unknown) => {
          // Servers of older versions do not know the question.
          if (!hasCode(error, 'HF-API-003')) throw error;
        });
      });
    }
  }

  status(node: string): Promise<ModuleStatus | null> {
    return this.#ports.on(node, (server) => statusOn(server, this.#ports.module));
  }

  notReady(node: string, reason: string): Error {
    this.#failedOn = node;
    return new HoldfastError('HF-SETUP-009', { module: this.#ports.module, node, reason });
  }

  async install(): Promise<void> {
    const { archives, servers, stopFirst } = this.#order;
    const decoded = archives.map((text) => Buffer.from(text, 'base64'));
    this.#members = await Promise.all(
      servers.map(async ({ node, archive }) => ({
        node,
        archive: typeof archive === 'number' ? (decoded[archive] ?? Buffer.alloc(0)) : archive,
        before: await this.status(node),
      })),
    );
    const having = this.#members.filter(({ before }) => before !== null);
    for (const member of stopFirst ? servingLast(having, ({ before }) => before) : [])
      await this.#stop(member);
    // A server with a different module of this name refuses before any other has got the new one.
    for (const member of new Set([...having, ...this.#members])) await this.#install(member);
  }

  async stages(): Promise<readonly Stage[]> {
    for (const node of this.#order.start === 'ready' ? this.nodes : []) {
      const services = await this.#services(node);
      const own = services.filter(({ module }) => module === this.#ports.module);
      this.#ranBefore.set(
        node,
        own.flatMap(({ unit }) => unit ?? []),
      );
    }
    return this.#ports.stages(this);
  }

  async commit(): Promise<void> {
    for (const member of this.#members) {
      if (member.archive !== null || member.before === null) continue;
      await this.#stop(member);
      await this.#on(member.node, (server) => server.uninstallModule(this.#ports.module));
    }
    await this.#ports.save?.([]);
  }

  async undo(cause: unknown): Promise<unknown> {
    const { module, save } = this.#ports;
    // Two copies with files are no failure, but a choice that only the operator can make.
    const changes = hasCode(cause, 'HF-SETUP-008') ? [] : this.#list();
    const left = await undoChanges(this.#ports, changes, (text) => this.#exceptions.push(text));
    // A full disk, which may be the very cause, must not hide it.
    await save?.(changes.filter(({ node }) => left.has(node))).catch(() => undefined);
    if (changes.length === 0) return cause;
    for (const { node } of changes.filter((one) => one.start && !left.has(one.node))) {
      const status = await this.status(node).catch(() => null);
      if (status === null || hasFailed(status))
        this.#exceptions.push(`The former module does not run on ${node}: ${whyNotReady(status)}.`);
    }
    for (const [node, units] of this.#ranBefore) {
      const now = units.length === 0 ? [] : await this.#services(node);
      const ended = units.filter((unit) => now.every((one) => one.unit !== unit)).join(' ');
      if (ended !== '')
        this.#exceptions.push(
          `The module has stopped what ran on ${node}: run \`systemctl start ${ended}\` there.`,
        );
    }
    this.changed = left.size + this.#exceptions.length > 0;
    const undone = this.#members.some(({ archive }) => archive === 'installed')
      ? 'The start has been undone, and the module stays installed.'
      : 'All changes have been undone.';
    const outcome = this.changed ? this.#exceptions : [undone];
    return new ManyErrors([
      ...recordsOf(cause).map((one) => ({ ...one, hint: [...outcome, one.hint].join(' ') })),
      ...Array.from(left, ([node, reason]) =>
        new HoldfastError('HF-SETUP-010', { module, node, reason }).toRecord(),
      ),
    ]);
  }

  #services(node: string) {
    return this.#ports
      .on(node, async (server) => (await server.processes?.()) ?? [])
      .catch(() => []);
  }

  async #stop(member: Member): Promise<void> {
    await this.#begin(member);
    this.changed = true;
    await this.#on(member.node, (server) => stopOn(server, this.#ports.module));
  }

  async #install(member: Member): Promise<void> {
    const { node, archive, before } = member;
    if (archive === null) return;
    const { module } = this.#ports;
    await this.#begin(member);
    if (archive === 'installed') return;
    const status = await this.#on(node, (server) =>
      server.installModule(module, archive, this.#order.replace && before !== null),
    ).catch((error: unknown) => {
      // The module that is in the way belongs to somebody else.
      if (hasCode(error, 'HF-MODULE-003') && !this.#order.stopFirst) this.#changes.delete(node);
      throw error;
    });
    if ('changed' in status && status.changed === false) {
      // The same order on another server has been faster, so the module is not ours to remove.
      if (before === null && this.#changes.delete(node)) await this.#note();
      return;
    }
    this.changed = true;
    if (['PRIM', 'ALONE', 'UP'].includes(status.state)) {
      this.notes.push(
        `The application on ${node} keeps its former settings until \`holdfast restart ${module} -H ${node}\`.`,
      );
    }
  }

  /** Notes how a server is put back, before its first change. */
  async #begin({ node, archive, before }: Member): Promise<void> {
    if (this.#changes.has(node)) return;
    const { module } = this.#ports;
    const { replace, stopFirst, start } = this.#order;
    const isKept = archive === 'installed';
    if (isKept && before === null) throw new HoldfastError('HF-AGENT-003', { module, node });
    const files = isKept ? await this.#on(node, (server) => packed(server, module)) : archive;
    const losesFiles = before !== null && (replace || archive === null);
    const former = losesFiles ? await this.#on(node, (server) => packed(server, module)) : null;
    if (losesFiles && former === null)
      this.#exceptions.push(
        `The former files on ${node} could not be packed, and are not restored.`,
      );
    // A mirror that only waits for the choice of its first primary has not been in service.
    const ran = before !== null && before.state !== 'STOP' && !(isKept && lacksPrimary(before));
    await this.#note({
      node,
      configs: [former, files].flatMap((one) => (one ? digestOf(packagedConfig(module, one)) : [])),
      stop: !ran || stopFirst,
      remove: before === null,
      former,
      start: ran && (stopFirst || archive === null),
      isWatch: start === 'watch',
    });
  }

  async #note(...changes: readonly Change[]): Promise<void> {
    for (const change of changes) this.#changes.set(change.node, change);
    await this.#ports.save?.(this.#list());
  }

  /** Returns the changes in the order of the servers, which is that of preference. */
  #list(): readonly Change[] {
    return this.#members.flatMap(({ node }) => this.#changes.get(node) ?? []);
  }

  readonly #on: Site['on'] = (node, work) =>
    this.#ports.on(node, work).catch((error: unknown) => {
      this.#failedOn = node;
      throw error;
    });
}
