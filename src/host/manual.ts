/**
 * One manual mirror on this server. Only an operator decides which server is primary.
 *
 *   stopped ──▶ prestart ──▶ opening ──▶ waiting ──▶ starting ──▶ serving
 *   STOP        WAIT         WAIT        PRIM        start_prim    PRIM, ALONE, SECOND
 *      ▲                       (second: straight to starting)         │ stop
 *   poststop ◀── unmounting ◀── forcing ◀── stopping ◀────────────────┘
 *
 * Invariants
 * 1. start_prim runs only while the directories are mounted and synchronous writes are answered: the peer
 *    has connected, or an operator ordered this server to continue alone. Otherwise, start_prim would hang in
 *    its first fsync.
 * 2. The directories are unmounted only after both runs of the stop script.
 * 3. An epoch is durable before the engine learns of it.
 */
import type { ModuleConfig } from '../config/model.ts';
import { HoldfastError } from '../errors.ts';
import type { ScriptState } from '../module/environment.ts';
import { type ScriptName, scriptTimeoutMs, settleScript } from '../module/scripts.ts';
import type { ModuleStatus, ModuleVerb, SecondWay, VerifyStatus } from './face.ts';
import type { DistantVip } from './distant-vip.ts';
import { Followers } from './followers.ts';
import { checkStopped, type Hosted } from './hosted.ts';
import { type Shown, shownOf } from './manual-shown.ts';
import { MirrorEngine } from './mirror-engine.ts';
import {
  fixedOf,
  type Heard,
  type MirrorPorts,
  type OpenOrder,
  type OpenWay,
} from './mirror-ports.ts';
import {
  MirrorRuntimeFile,
  type MirrorPhase,
  type MirrorRecord,
  type MirrorRole,
} from './mirror-state.ts';
import { executeScript } from './module-scripts.ts';
import { Patience } from './patience.ts';
import { keepForNext } from './runtime.ts';

/** The requested state. `force` is a stop without the first run of the stop script. */
type Goal = 'up' | 'stop' | 'force' | 'restart';

/** Number of newest sentences kept for `why`. */
const whyMax = 8;
/** A start command returns after this time at the latest, as it does for a farm. */
const answerMs = 60_000;

export class ManualMirror implements Hosted {
  readonly name: string;
  readonly farm = null;
  readonly pair = null;
  readonly #ports: MirrorPorts;
  readonly #runtime: MirrorRuntimeFile;
  readonly #engine: MirrorEngine;
  /** Null if the virtual IPs are not managed here. */
  readonly #vip: DistantVip | null;
  readonly #patience: Patience;
  readonly #epochs: MirrorRecord;
  readonly #followers: Followers;
  #config: ModuleConfig;
  #phase: MirrorPhase = 'stopped';
  #role: MirrorRole = 'prim';
  /** How to open the copy. The next agent does not order this again. */
  #way: OpenWay = { order: null, heard: { primary: null, epoch: 0 } };
  #goal: Goal = 'stop';
  /** The requested action, as passed to the scripts. */
  #action: 'start' | 'stop' | 'restart' = 'start';
  #script: AbortController | null = null;
  #driving = false;
  #driveAgain = false;
  #abandoned = false;
  #why: readonly string[] = [];

  constructor(
    config: ModuleConfig,
    record: MirrorRecord,
    ports: MirrorPorts,
    vip: DistantVip | null = null,
  ) {
    this.name = config.name;
    this.#config = config;
    this.#ports = ports;
    this.#vip = vip;
    this.#patience = new Patience(ports.nowMs);
    this.#epochs = record;
    this.#followers = new Followers(() => this.#config, ports);
    this.#engine = new MirrorEngine(() => this.#config, record, ports, {
      changed: () => this.#onStatus(),
      gone: () => this.#onGone(),
      mayWait: () => this.#goal === 'up' && !this.#abandoned,
    });
    this.#runtime = new MirrorRuntimeFile(ports.paths.run, config.name);
  }

  get config(): ModuleConfig {
    return this.#config;
  }

  get stopped(): boolean {
    return this.#phase === 'stopped';
  }

  async findFormer(): Promise<boolean> {
    const former = this.#runtime.read();
    if (former === null) {
      this.#follow();
      return false;
    }
    this.#phase = former.phase;
    this.#role = former.role;
    this.#goal = former.goal;
    return true;
  }

  adopt(): void {
    this.#vip?.adopt(this.#config, this.#phase, this.#role);
    void this.#adopt();
  }

  /**
   * Continues with the engine that is still running. If it is gone, there is nothing left to serve
   * from.
   */
  async #adopt(): Promise<void> {
    this.#driving = true;
    const timeoutMs = scriptTimeoutMs(this.#config.user, false);
    const abort = new AbortController();
    this.#script = abort;
    const settled = await settleScript(this.#ports.paths, this.name, timeoutMs, abort.signal);
    this.#script = null;
    if (settled !== null) {
      this.#ports.record('script', `${settled.script} of the previous agent ended`, {
        ended: settled.ended,
      });
    }
    const needsEngine = !['stopped', 'prestart', 'opening', 'poststop'].includes(this.#phase);
    const isThere = needsEngine && (await this.#engine.attach(this.#role));
    // If the directories were being unmounted, the engine may have ended as intended.
    if (needsEngine && !isThere && this.#phase !== 'unmounting') this.#onGone();
    this.#driving = false;
    this.#follow();
    this.#drive();
  }

  async command(verb: ModuleVerb): Promise<void> {
    if (verb === 'start' || verb === 'stopstart') {
      throw new HoldfastError('HF-MIRROR-005', { module: this.name, verb });
    }
    if (verb === 'restart' && this.#phase !== 'serving') {
      const { state, readiness } = this.#shown();
      const values = { module: this.name, state: `${state} (${readiness})`, verb };
      throw new HoldfastError('HF-AGENT-005', values);
    }
    this.#why = [];
    if (verb === 'restart') {
      this.#setGoal('restart');
      return this.#patience.until(() => this.#goal !== 'restart' && this.#resting());
    }
    if (this.stopped) return;
    this.#setGoal(verb === 'forcestop' ? 'force' : 'stop');
    if (verb === 'forcestop') this.#script?.abort();
    return this.#patience.until(() => this.stopped);
  }

  /** @see MirrorEngine.refuseHeld */
  readonly refuseHeld = (): Promise<void> => this.#engine.refuseHeld();

  /** @see Agent.prim */
  async prim(alone: boolean, force = false): Promise<void> {
    const isFar = this.#ports.isDistant(this.#config);
    const isPrim = !this.stopped && this.#role === 'prim';
    if (isFar && !isPrim && !force) throw this.#engine.lag.refusal();
    if (this.stopped) {
      const lacks = this.#engine.lag.text;
      const heard = await this.#ports.checkPeer(this.#config, 'prim');
      await this.#up('prim', force ? 'force' : null, heard);
      if (isFar) this.#blame(`it was a distant copy, and was forced to be primary; ${lacks}`);
      else if (!alone) return;
    }
    const isUp = this.#goal === 'up' && !['prestart', 'opening'].includes(this.#phase);
    if (!isUp || this.#role !== 'prim') throw this.#impossible('prim');
    if (this.#engine.ready) return;
    const node = this.#engine.peer;
    // After a disaster, no other server has a copy to wait for.
    if (!alone && !(isFar && force))
      throw new HoldfastError('HF-MIRROR-008', { module: this.name, node });
    // If the peer can still be reached, it must not be primary itself.
    const heard = await this.#ports.checkPeer(this.#config, 'prim');
    const epoch = await this.#engine.goAlone(heard.epoch);
    this.#ports.record('transition', `continues alone from epoch ${epoch} on, by order`, { epoch });
    this.#drive();
    await this.#patience.until(() => this.#resting() && this.#phase !== 'waiting');
  }

  /** @see Agent.second */
  async second(way: SecondWay = 'plain'): Promise<void> {
    if (this.stopped) {
      const heard = await this.#ports.checkPeer(this.#config, 'second');
      await this.#up('second', way === 'plain' ? null : way, heard);
      return;
    }
    // The other ways apply only when the copy is opened.
    const isSecond = this.#role === 'second' && this.#goal === 'up' && way === 'plain';
    if (!isSecond) throw this.#impossible(way === 'plain' ? 'second' : `second ${way}`);
  }

  /** @see Agent.verify */
  async verify(): Promise<VerifyStatus> {
    if (!this.stopped && this.#role === 'prim' && this.#engine.peerConnected) {
      return this.#engine.verify();
    }
    const { state } = this.#shown();
    throw new HoldfastError('HF-MIRROR-011', { module: this.name, state });
  }

  stopNeeded(config: ModuleConfig): string | null {
    if (this.stopped) return null;
    if (this.#config.service.mode !== config.service.mode) return 'mode';
    const isSame = JSON.stringify(fixedOf(this.#config)) === JSON.stringify(fixedOf(config));
    return isSame ? null : '<rfs>';
  }

  setConfig(config: ModuleConfig): void {
    checkStopped(this, config);
    this.#config = config;
    if (this.#phase === 'serving') this.#follow();
  }

  why(): readonly string[] {
    return [...this.#engine.obstacles, ...this.#waitsFor(), ...this.#why];
  }

  #waitsFor(): readonly string[] {
    const { peer } = this.#engine;
    const reason = this.#engine.peerReason === '' ? '' : ` (${this.#engine.peerReason})`;
    if (this.#phase === 'waiting') {
      const orders = `\`holdfast second -m ${this.name}\` there, or \`holdfast prim -m ${this.name} --alone\` here`;
      return [`waiting for ${peer}${reason}: run ${orders}`];
    }
    if (this.#phase !== 'serving' || this.#engine.ready) return [];
    if (this.#engine.failed) {
      return [`this copy has failed: its journal or its directory could not be written`];
    }
    if (!this.#engine.connected) return ['the replication engine is being restarted'];
    if (this.#engine.peerConnected) return [`this copy is being brought up to date by ${peer}`];
    const what =
      this.#role === 'prim' ? 'synchronous writes are waiting' : 'this copy may be outdated';
    return [`${peer} is not connected${reason}: ${what}`];
  }

  status(): ModuleStatus {
    const { mode, maxloop } = this.#config.service;
    return {
      name: this.name,
      mode,
      ...this.#shown(),
      why: this.why(),
      loopCount: 0,
      maxloop,
      signature: this.#config.signature,
      resources: {},
      farm: null,
      replica: this.stopped ? null : this.#engine.status(),
      pair: null,
    };
  }

  abandon(): void {
    this.#abandoned = true;
    this.#followers.abandon();
    this.#engine.abandon();
    this.#vip?.abandon();
    this.#patience.end();
  }

  #onStatus(): void {
    this.#engine.checkAlerts(this.#phase === 'serving');
    if (this.#phase === 'waiting') this.#drive();
    if (this.#phase === 'serving') this.#follow();
    this.#patience.changed();
  }

  #follow(): void {
    const now = {
      ...this.#shown(),
      action: this.#action,
      incarnation: 0,
      epoch: this.#epochs.epoch,
    };
    const isUp = this.#goal === 'restart' || ['starting', 'serving'].includes(this.#phase);
    const role = this.#way.order === 'force' ? 'forced' : 'primary';
    this.#followers.follow(now, this.#role === 'prim' && isUp ? role : 'none');
  }

  /** The application has lost its files, so there is nothing to wait for. */
  #onGone(): void {
    this.#blame('the replication engine has ended, and its mounts with it');
    this.#setGoal('force');
  }

  async #up(role: MirrorRole, order: OpenOrder | null, heard: Heard): Promise<void> {
    // Another order may have arrived while the peer was being asked.
    if (!this.stopped) throw this.#impossible(role);
    this.#role = role;
    this.#way = { order, heard };
    this.#why = [];
    this.#follow();
    this.#action = 'start';
    this.#goal = 'up';
    this.#enter('prestart', role);
    this.#drive();
    const byMs = this.#ports.nowMs() + answerMs;
    const isLate = (): boolean => this.#ports.nowMs() > byMs;
    await this.#patience.until(
      () => this.#resting() || this.#engine.waits || (this.#phase === 'starting' && isLate()),
      byMs,
    );
    if (this.stopped) {
      const [reason = 'it was stopped'] = this.#why;
      throw new HoldfastError('HF-MIRROR-015', { module: this.name, role, reason });
    }
  }

  #resting(): boolean {
    return !this.#driving && ['stopped', 'waiting', 'serving'].includes(this.#phase);
  }

  #setGoal(goal: Goal): void {
    // A normal stop does not replace a forced one.
    if (!(this.#goal === 'force' && goal === 'stop' && !this.stopped)) this.#goal = goal;
    this.#action = goal === 'restart' ? 'restart' : 'stop';
    // The next agent continues with the current order.
    if (!this.stopped) this.#save();
    this.#drive();
  }

  #drive(): void {
    if (this.#abandoned) return;
    if (this.#driving) {
      // Something may have changed after it was last checked.
      this.#driveAgain = true;
      return;
    }
    this.#driving = true;
    void this.#run().finally(() => {
      this.#driving = false;
      if (this.#driveAgain) {
        this.#driveAgain = false;
        this.#drive();
      } else this.#patience.changed();
    });
  }

  async #run(): Promise<void> {
    for (;;) {
      const next = await this.#step();
      if (next === null || this.#abandoned) return;
      this.#enter(next, this.#why[0] ?? this.#goal);
      await this.#vip?.follow(this.#config, next, this.#role);
    }
  }

  /**
   * Carries out the current phase. Returns the next phase, or null if there is nothing more to do.
   */
  async #step(): Promise<MirrorPhase | null> {
    const isDown = this.#goal === 'stop' || this.#goal === 'force';
    switch (this.#phase) {
      case 'stopped':
        return null;
      case 'prestart':
        return (await this.#runScript('prestart', false)) && this.#goal === 'up'
          ? 'opening'
          : 'poststop';
      case 'opening':
        return (await this.#open())
          ? this.#role === 'prim'
            ? 'waiting'
            : 'starting'
          : 'unmounting';
      case 'waiting':
        if (isDown) return 'unmounting';
        return this.#engine.ready ? 'starting' : null;
      case 'starting': {
        const ok = isDown || (await this.#runScript(`start_${this.#role}`, false));
        if (!ok && this.#goal === 'up') this.#setGoal('stop');
        return this.#goal === 'up' ? 'serving' : this.#goal === 'force' ? 'forcing' : 'stopping';
      }
      case 'serving':
        if (this.#goal === 'up') return null;
        return this.#goal === 'force' ? 'forcing' : 'stopping';
      case 'stopping':
        await this.#runScript(`stop_${this.#role}`, false);
        return 'forcing';
      case 'forcing':
        await this.#runScript(`stop_${this.#role}`, true);
        if (this.#goal !== 'restart') return 'unmounting';
        this.#goal = 'up';
        return 'starting';
      case 'unmounting':
        await this.#close();
        return 'poststop';
      case 'poststop':
        await this.#runScript('poststop', false);
        this.#goal = 'stop';
        return 'stopped';
    }
  }

  #enter(phase: MirrorPhase, why: string): void {
    const from = this.#phase;
    this.#phase = phase;
    const { state, readiness } = this.#shown();
    this.#ports.record('transition', `${from} -> ${phase}: ${state} (${readiness}), ${why}`, {
      from,
      phase,
    });
    this.#save();
    this.#follow();
    this.#patience.changed();
  }

  #save(): void {
    keepForNext(this.name, this.#ports.alert, () => {
      if (this.stopped) this.#runtime.remove();
      else {
        const leaseSlot = this.#vip?.leaseSlot;
        this.#runtime.write({ phase: this.#phase, role: this.#role, goal: this.#goal, leaseSlot });
      }
    });
  }

  #shown(): Shown {
    return shownOf(this.#phase, this.#role, this.#engine);
  }

  async #open(): Promise<boolean> {
    try {
      await this.#engine.open(this.#role, this.#way);
      return true;
    } catch (error) {
      this.#blame(error instanceof Error ? error.message : String(error));
      return false;
    }
  }

  async #close(): Promise<void> {
    const reason = await this.#engine.close();
    if (reason !== null) this.#blame(`the directories were not closed cleanly: ${reason}`);
  }

  async #runScript(script: ScriptName, force: boolean): Promise<boolean> {
    const abort = new AbortController();
    this.#script = abort;
    const own: ScriptState =
      this.#role === 'second' ? 'SECOND' : this.#engine.alone ? 'ALONE' : 'PRIM';
    const before = { prestart: 'STOP', poststop: 'WAIT' } as const;
    const current = script.startsWith('start_')
      ? 'WAIT'
      : (before[script as keyof typeof before] ?? own);
    const result = await executeScript(this.#config, this.#ports, {
      script,
      current,
      next: this.#action === 'stop' || script === 'poststop' ? 'STOP' : own,
      action: this.#action,
      force,
      variables: this.#followers.variables({ incarnation: 0, epoch: this.#epochs.epoch }),
      signal: abort.signal,
    });
    this.#script = null;
    if (!result.ok) this.#blame(`${result.script} failed: ${result.why}`);
    return result.ok;
  }

  #impossible(verb: string): HoldfastError {
    const { state, readiness } = this.#shown();
    const values = { module: this.name, state: `${state} (${readiness})`, verb };
    return new HoldfastError('HF-MIRROR-006', values);
  }

  #blame(text: string): void {
    this.#why = [text, ...this.#why].slice(0, whyMax);
  }
}
