/**
 * Starts for which no command waits: those at boot, and those that were ordered while the server took no part in
 * the cluster. If a start fails because a network does not exist yet, it is repeated until it succeeds. Any other
 * failure may have a cause that disappears soon, such as a mount that is late, so the start is repeated for ten minutes.
 * A module that keeps trying has no such limit, and is also started again here if `prestart` fails during its recovery.
 */
import { alertId } from '../messages/alert-ids.ts';
import type { ClusterConfig } from '../config/model.ts';
import { longestPauseMs } from '../core/recovery/backoff.ts';
import { HoldfastError } from '../errors.ts';
import { after } from '../system/timers.ts';
import type { Entry } from './installed/active-config.ts';
import { GivenUp, type GivenUpPorts, StoppedByOrder } from './installed/stopped-modules.ts';
import type { Hosted } from './hosted-module.ts';
import { unordered } from './journal/order-context.ts';
import type { PeerTable } from './peers/peers.ts';
import { Presence, type PresencePorts } from './membership/clone-detection.ts';
import type { EventData } from '../messages/events.ts';
import { asReason, isReason, reason, type Reason, type Why } from '../messages/reason.ts';
import { sentenceOf } from '../messages/wording.ts';
import { errorOf, reasonOfError } from '../messages/explain.ts';

/**
 * Errors that can disappear by themselves, for example when a network appears later than the agent.
 */
const early: ReadonlySet<string> = new Set([
  'HF-AGENT-008',
  'HF-AGENT-014',
  'HF-AGENT-015',
  'HF-AGENT-016',
  'HF-AGENT-023',
]);
const againMs = 1000;
const greetingMs = 10_000;
/** The pause after a failed start doubles up to this limit. All pauses together take ten minutes. */
const longestAgainMs = 60_000;
const failuresMax = 15;

export interface StartsPorts extends PresencePorts, GivenUpPorts {
  readonly peerTable: Pick<PeerTable, 'unlike' | 'differs'>;
  /** Returns null if the module is not installed or has no valid configuration. */
  readonly hosted: (module: string) => Hosted | null;
  readonly record: (
    module: string,
    kind: 'command' | 'refusal',
    text: string,
    data: EventData,
  ) => void;
  /** Returns HF-AGENT-016 if this server was removed from the cluster. */
  readonly refusal: () => HoldfastError | null;
  /** While the server is about to reboot, nothing starts. If the reboot is refused, the starts follow. */
  readonly isRebooting: () => boolean;
  /** Passes on the cluster. `takesPart` is true if the other servers may be contacted. */
  readonly onCluster: (cluster: ClusterConfig, takesPart: boolean) => void;
}

const prestartFailure = (module: Hosted): Reason | undefined =>
  module
    .why()
    .map(asReason)
    .find((why) => isReason(why, 'scriptFailed') && why.values['script'] === 'prestart');

const isRefused = (module: Hosted): boolean =>
  prestartFailure(module)?.values['needsOperator'] === true;

/** Returns true if a stopped module must not be given up. The action `stop` of a check still stops it for good. */
function keepsTrying(module: Hosted): boolean {
  const hasFailed = prestartFailure(module) !== undefined;
  return module.config.service.keepsTrying && hasFailed && !isRefused(module);
}

export class Starts {
  readonly #ports: StartsPorts;
  readonly #presence: Presence;
  readonly #givenUp: GivenUp;
  readonly #stopped: StoppedByOrder;
  /** Modules that still have to be started, and how often that has failed. An order to stop removes them. */
  readonly #waiting = new Map<string, number>();
  readonly #sinceMs = performance.now();

  constructor(ports: StartsPorts) {
    this.#ports = ports;
    this.#presence = new Presence(ports);
    this.#givenUp = new GivenUp(ports);
    this.#stopped = new StoppedByOrder(ports);
  }

  /**
   * Call this when the agent is ready. It contacts the others as soon as this server takes part.
   */
  open(): void {
    this.#presence.start(() => this.follow(this.#ports.cluster()));
    setInterval(() => this.#look(), againMs).unref();
  }

  /** Adapts to another cluster.xml. */
  follow(cluster: ClusterConfig): void {
    this.#ports.onCluster(cluster, this.#presence.hasEntered);
  }

  /** @see Presence.onBind */
  onBind(lan: number, errno: number): void {
    this.#presence.onBind(lan, errno);
  }

  /**
   * Returns whether a module is started together with the agent. If Holdfast rebooted the server, every module that
   * nobody had stopped starts again. `boot="on"` starts a module that an operator had stopped, but only when the server
   * boots: the agent may be replaced at any time, for example while files are being restored.
   */
  isDue({ hosted, record }: Entry, hasRebooted: boolean): boolean {
    if (hosted === null || this.#givenUp.has(hosted.name)) return false;
    const { mode, boot } = hosted.config.service;
    // Without an arbiter, the operator must decide which copy is newer.
    if (mode === 'mirror' && hosted.pair === null) return false;
    if (this.#stopped.has(hosted.name) || record.value.evacuated !== undefined) return false;
    return boot === 'on' || ((boot !== 'off' || hasRebooted) && record.value.wanted);
  }

  atBoot(module: string, delayMs: number): void {
    this.#waiting.set(module, 0);
    this.#again(module, '', delayMs);
  }

  /** An operator has given an order for a module. */
  order(module: string, wanted: boolean): void {
    this.#givenUp.forget(module);
    this.#stopped.set(module, !wanted);
    if (!wanted) this.#waiting.delete(module);
    else if (this.#waiting.has(module)) this.#waiting.set(module, 0);
  }

  /** The module has been uninstalled. Another one may get its name. */
  forget(module: string): void {
    this.#givenUp.forget(module);
    this.#stopped.set(module, false);
    this.#waiting.delete(module);
  }

  forgetAll(): void {
    this.#waiting.clear();
  }

  #absence(): HoldfastError | null {
    return this.#ports.refusal() ?? this.#presence.absence();
  }

  /**
   * Throws HF-AGENT-014, -015 or -016 if this server does not take part in the cluster. A `module`
   * then starts by itself once the server takes part.
   */
  check(module: string | null): void {
    const absence = this.#absence();
    if (absence === null) return;
    if (module !== null && !this.#waiting.has(module)) {
      this.#waiting.set(module, 0);
      void this.#try(module, absence.message);
    }
    throw absence;
  }

  /** Returns why a module that is not running cannot start. */
  why(hosted: Hosted): readonly Why[] {
    const doubt = this.#waiting.has(hosted.name) ? this.#doubt(hosted) : null;
    const absence = hosted.stopped ? (this.#absence() ?? doubt) : null;
    return absence === null ? this.#givenUp.why(hosted) : [reasonOfError(absence)];
  }

  /**
   * Returns HF-AGENT-023 if another server may have a newer cluster.xml. That file determines which
   * server has a `static` register. While this server was off, the register may have moved to the
   * other server. With the old register on this one, there would be two primaries.
   */
  #doubt({ pair }: Hosted): HoldfastError | null {
    const { cluster, peerTable } = this.#ports;
    if (pair === null || cluster().arbiter?.type !== 'static') return null;
    // An agent that has not introduced itself for this long is not running.
    const isLate = performance.now() - this.#sinceMs > greetingMs;
    const node = isLate && !peerTable.differs ? null : peerTable.unlike;
    return node === null ? null : new HoldfastError('HF-AGENT-023', { node });
  }

  /** Raises and clears the alerts about modules that should run but do not. */
  #look(): void {
    this.#givenUp.look((hosted) => {
      if (!keepsTrying(hosted)) return false;
      if (!this.#waiting.has(hosted.name)) this.#failed(hosted);
      return true;
    });
    for (const [name, hosted] of this.#ports.modules()) {
      const isFailing = (this.#waiting.get(name) ?? 0) > 0;
      const text = `${name} does not start, and Holdfast will try again: ${sentenceOf(hosted.why()[0] ?? '')}`;
      this.#ports.alert(
        alertId('start', { module: name }),
        isFailing,
        hosted.config.service.keepsTrying ? 'critical' : 'warning',
        text,
      );
      this.#tellFailure(hosted);
    }
  }

  #tellFailure(hosted: Hosted): void {
    const { name } = hosted;
    const { failure, state } = hosted.status();
    const { why = '', needsOperator } = failure ?? {};
    const wait = reason('awaitsOperator', { reason: failure?.reason ?? why });
    const remedy = needsOperator === true ? errorOf(wait, name)?.hint : '';
    const refusal = `${name} is ${sentenceOf(wait).replace(/\.$/, '')}. ${remedy}`;
    this.#ports.alert(
      alertId('operator', { module: name }),
      needsOperator === true,
      'critical',
      refusal,
    );
    const next =
      state === 'SECOND' ? 'so a takeover would probably fail' : 'and Holdfast will try again';
    const text = `the application of ${name} has failed on this server, ${next}: ${why}`;
    this.#ports.alert(
      alertId('failing', { module: name }),
      needsOperator === false,
      'critical',
      text,
    );
  }

  /** The module has stopped again, although nobody has ordered that. */
  #failed(module: Hosted): void {
    const { name } = module;
    const failures = (this.#waiting.get(name) ?? 0) + 1;
    const why = sentenceOf(module.why()[0] ?? 'its start failed');
    // If there were automatic actions, they have already repeated the start.
    const isOver = failures > failuresMax || module.status().loopCount > 0 || isRefused(module);
    if (isOver && !keepsTrying(module)) {
      this.#waiting.delete(name);
      this.#givenUp.add(name, why);
      return;
    }
    this.#waiting.set(name, failures);
    const longestMs = keepsTrying(module) ? longestPauseMs : longestAgainMs;
    this.#again(name, why, Math.min(longestMs, againMs * 2 ** (failures - 1)));
  }

  #again(name: string, told: string, afterMs: number): void {
    after(afterMs, () => void this.#try(name, told));
  }

  /** Tries to start a module. `told` is the reason for the previous failure. */
  async #try(name: string, told: string): Promise<void> {
    const { hosted, record } = this.#ports;
    const module = hosted(name);
    // If another order came first, such as `second`, it stays in force.
    if (module?.stopped === false) this.#waiting.delete(name);
    if (!this.#waiting.has(name)) return;
    if (this.#ports.isRebooting()) return this.#again(name, told, againMs);
    if (told === '')
      unordered(() => record(name, 'command', 'start at boot', { event: 'order', order: 'boot' }));
    try {
      const absence = this.#absence();
      if (absence !== null) throw absence;
      if (module === null) throw new HoldfastError('HF-AGENT-004', { module: name });
      const doubt = this.#doubt(module);
      if (doubt !== null) throw doubt;
      await module.command('start');
      // An order to stop has removed it from those that wait.
      if (module.stopped && this.#waiting.has(name)) this.#failed(module);
      else this.#waiting.delete(name);
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      if (why !== told) record(name, 'refusal', `start at boot: ${why}`, {});
      const isEarly = error instanceof HoldfastError && early.has(error.code);
      if (isEarly) this.#again(name, why, againMs);
      else this.#waiting.delete(name);
    }
  }
}
