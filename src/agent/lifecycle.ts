/** Which modules should run, and what holds them back: a removal from the cluster, a reboot or maintenance. */
import { hostSystemd, isShuttingDown } from '../checkers/systemctl.ts';
import { HoldfastError } from '../errors.ts';
import { prepareShutdown } from './evacuation.ts';
import { Admission } from './membership/admission.ts';
import type { Exchange } from './heartbeats/exchange.ts';
import type { ModuleStatus } from '../contract/agent.ts';
import { reason, type Why } from '../messages/reason.ts';
import { type Hosted, withoutConfig } from './hosted-module.ts';
import { MaintenanceOrders } from './installed/maintenance.ts';
import type { NodeContext } from './node-parts.ts';
import { Reboots } from './reboot/reboots.ts';
import { withoutOldRefusals } from './mirror/automatic/refusal-expiry.ts';
import { Starts } from './pending-starts.ts';
import { sentenceOf, whyFields } from '../messages/wording.ts';
import { dependenciesOf, leaderOf } from '../config/dependencies.ts';

export class Lifecycle {
  readonly starts: Starts;
  readonly admission: Admission;
  readonly maintenance: MaintenanceOrders;
  readonly #context: NodeContext;
  #reboots: Reboots | null = null;

  constructor(context: NodeContext, exchange: Pick<Exchange, 'nodeName'>) {
    this.#context = context;
    this.starts = new Starts({
      ...context,
      link: context.fabric.link,
      hosted: context.module,
      refusal: () => this.admission.refusal,
      isRebooting: () => this.#reboots?.isUnderWay === true,
    });
    this.admission = new Admission({
      ...context,
      nodeName: (node) => exchange.nodeName(node),
      start: (module) => this.starts.atBoot(module, 0),
      record: (...event) => context.record(null, ...event),
    });
    this.maintenance = new MaintenanceOrders({ ...context, modules: context.table });
  }

  /** Null until `openReboots` has read their record. */
  get reboots(): Reboots | null {
    return this.#reboots;
  }

  async openReboots(): Promise<Reboots> {
    const { journal, logger, record } = this.#context;
    this.#reboots = await Reboots.open({
      ...this.#context,
      cancelStarts: () => this.starts.forgetAll(),
      record: (module, text) => record(module, 'transition', text),
      told: () => Promise.all([journal.flush(), logger.flush()]),
    });
    return this.#reboots;
  }

  /** Records whether an operator wants a module to run, including after a restart of the server. */
  async want(name: string, wanted: boolean): Promise<void> {
    this.starts.order(name, wanted);
    this.#reboots?.order(name);
    const { record } = this.#context.table.entry(name);
    if (record.value.wanted !== wanted) await record.change({ wanted });
  }

  /** Stops every module, after it has given up its buckets. Modules that should run are still recorded as such. */
  async stopAll(): Promise<void> {
    this.starts.forgetAll();
    const { table, nowMs } = this.#context;
    const all = () => [...table.allHosted()].map(([, hosted]) => hosted);
    if (await isShuttingDown(hostSystemd)) await prepareShutdown(all(), nowMs());
    await Promise.allSettled(all().map(async (hosted) => hosted.command('stop')));
    await this.#reboots?.end();
  }

  status(name: string): ModuleStatus {
    const entry = this.#context.table.entry(name);
    const { hosted, installed, updateAvailable = false, unsafeScripts = [] } = entry;
    const update = { updateAvailable, ...(unsafeScripts.length > 0 && { unsafeScripts }) };
    if (hosted === null) return { ...withoutConfig(name, this.why(name), installed), ...update };
    const status = hosted.status();
    const why = this.#reasons(hosted);
    const maintenance = this.maintenance.status(entry);
    const { record } = entry;
    const { operations: running } = this.#context.table;
    const [activity, operations] = [running.activityOf(name), running.list(name)];
    const runsWith = leaderOf(hosted.config);
    const runsAfter = dependenciesOf(hosted.config).flatMap((one) =>
      one.run === 'after' ? one.name : [],
    );
    const backup = hosted.config.backup && entry.backupStatus?.(hosted.config.backup);
    const planned = {
      ...(backup && { backup }),
      ...(runsWith !== null && { runsWith }),
      ...(runsAfter.length > 0 && { runsAfter }),
      ...(activity && { activity }),
      ...(operations.length > 0 && { operations }),
      ...(record.value.evacuated && { evacuated: true as const }),
    };
    return { ...status, ...whyFields(why), ...planned, maintenance, ...update };
  }

  why(module: string): readonly string[] {
    const { hosted } = this.#context.table.entry(module);
    if (hosted === null) return [new HoldfastError('HF-AGENT-004', { module }).message];
    const restarted = this.#reboots?.why() ?? [];
    return [...this.#reasons(hosted), ...restarted].map(sentenceOf);
  }

  #reasons(hosted: Hosted): readonly Why[] {
    const { table, node } = this.#context;
    const entry = table.entry(hosted.name);
    const isEvacuated =
      entry.record.value.evacuated !== undefined &&
      table.operations.activityOf(hosted.name) === undefined;
    return [
      ...(isEvacuated ? [reason(hosted.stopped ? 'evacuated' : 'halfEvacuated', { node })] : []),
      ...this.maintenance.why(entry),
      ...this.starts.why(hosted),
      ...withoutOldRefusals(hosted.why(), hosted.name, this.#context),
    ];
  }
}
