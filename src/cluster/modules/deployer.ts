/** Runs the deployments of this agent, and undoes those that a crash or a silent server has left. */
import type { Journal } from '../../agent/journal/journal.ts';
import { orderer } from '../../agent/journal/order-context.ts';
import { connectAgent } from '../../client/client.ts';
import type { Agent } from '../../contract/agent.ts';
import type { Deployed, DeployOrder } from '../../contract/deployment.ts';
import { Turns } from '../../system/keyed-queue.ts';
import type { Paths } from '../../system/paths.ts';
import type { ClientSite } from './first-start.ts';
import { statusOn, unlessSilent } from './reach.ts';
import { runOrder } from './start-modes.ts';
import { type Change, undoChanges } from './undo.ts';
import { UndoLog } from './undo-log.ts';

export interface DeployerParts {
  readonly agent: Agent;
  readonly paths: Paths;
  readonly journal: Pick<Journal, 'append'>;
}

/** A deployment that is neither committed nor undone. `settle` is called until it is. */
export interface Unfinished {
  readonly module: string;
  readonly settle: () => Promise<unknown>;
}

const settleMs = 10_000;
/** After so long without this agent, an operator may have finished the work on another server. */
const absenceMs = 60_000;

export class Deployer {
  readonly #parts: DeployerParts;
  readonly #turns = new Turns(Infinity);
  readonly #sources = [() => this.#unfinished()];
  /** The modules that are being settled, or are waiting for that. */
  readonly #settling = new Set<string>();
  /** The modules whose log has had no agent for `absenceMs`. */
  readonly #unattended = new Set<string>();
  #isDue = false;

  constructor(parts: DeployerParts) {
    this.#parts = parts;
  }

  /** Deployments of one module, and their undoing, never overlap. */
  inTurn<T>(module: string, work: () => Promise<T>): Promise<T> {
    return this.#turns.take(module, work);
  }

  isBusy(module: string): boolean {
    return this.#turns.isTaken(module);
  }

  /** Adds deployments that keep records of their own. */
  alsoSettle(source: () => Promise<readonly Unfinished[]>): void {
    this.#sources.push(source);
  }

  /** Looks for unfinished deployments after a while, and again as long as there are any. */
  settleSoon(ms = settleMs): void {
    if (!this.#isDue) setTimeout(() => void this.#settleAll(), ms).unref();
    this.#isDue = true;
  }

  record(module: string, text: string): void {
    this.#parts.journal.append({ module, kind: 'config', text, data: {} });
  }

  deploy(module: string, order: DeployOrder): Promise<Deployed> {
    const log = new UndoLog(this.#parts.paths, module);
    return this.inTurn(module, async () => {
      let owed = await this.#settle(module);
      const result = await runOrder(this.#site(module), order, (changes) => {
        // What an earlier order has left on a server must not undo this one later.
        owed = owed.filter(({ node }) => changes.every((change) => change.node !== node));
        return log.write([...owed, ...changes]).finally(() => this.settleSoon());
      });
      // The command may be gone, and the module with its status too.
      for (const { message } of result.errors) this.record(module, `set-up failed: ${message}`);
      return result;
    });
  }

  /** This server is asked through its API like the others, so all of them audit the same orders. */
  #site(module: string): ClientSite {
    const { agent, paths } = this.#parts;
    const client = connectAgent({ socketPath: paths.agentSocket, by: orderer });
    const on: ClientSite['on'] = (node, work) =>
      unlessSilent(agent, node, work(client.onNode(node)));
    return { module, client, paths, on };
  }

  async #settleAll(): Promise<void> {
    this.#isDue = false;
    const found = await Promise.allSettled(this.#sources.map((source) => source()));
    const open = found.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    for (const { module, settle } of open.filter((one) => !this.#settling.has(one.module))) {
      this.#settling.add(module);
      const end = () => this.#settling.delete(module);
      this.inTurn(module, settle).then(end, end);
    }
    if (open.length > 0 || found.some(({ status }) => status === 'rejected')) this.settleSoon();
  }

  async #unfinished(): Promise<readonly Unfinished[]> {
    const { paths } = this.#parts;
    const all = (await UndoLog.modules(paths)).map(async (module) => {
      if ((await new UndoLog(paths, module).attend()) > absenceMs) this.#unattended.add(module);
      return { module, settle: () => this.#settle(module) };
    });
    return Promise.all(all);
  }

  /** Undoes what the log of a module contains, and returns what is still left. */
  async #settle(module: string): Promise<readonly Change[]> {
    const log = new UndoLog(this.#parts.paths, module);
    const changes = await log.read();
    let left: readonly Change[] = [];
    if (this.#unattended.has(module) && (await this.#mayServeElsewhere(module, changes))) {
      this.record(module, 'an interrupted set-up is not undone, because the module may be in use');
    } else if (changes.length > 0) {
      const tell = (text: string) => this.record(module, text);
      const failed = await undoChanges(this.#site(module), changes, tell);
      left = changes.filter(({ node }) => failed.has(node));
      if (left.length === 0) this.record(module, 'an interrupted set-up has been undone');
      if (left.length === changes.length) return left;
    }
    await log.write(left);
    this.#unattended.delete(module);
    return left;
  }

  async #mayServeElsewhere(module: string, changes: readonly Change[]): Promise<boolean> {
    const { on } = this.#site(module);
    const others = changes.filter(({ node }) => node !== this.#parts.agent.node);
    const answers = await Promise.allSettled(
      others.map(({ node }) => on(node, (server) => statusOn(server, module))),
    );
    return answers.some((one) => one.status === 'rejected' || one.value?.readiness === 'Ready');
  }
}
