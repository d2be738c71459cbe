/**
 * The replication engine of a mirror and its messages: events become journal records and alerts, and its status
 * becomes the status of the module. This file makes no decisions.
 */
import { constants } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type EngineStatus, engineStatus } from '../../../native/engine-status.ts';
import { alertId, type ModuleAlertName } from '../../../messages/alert-ids.ts';
import type { ModuleConfig } from '../../../config/model.ts';
import { HoldfastError, messageOf } from '../../../errors.ts';
import type { Alert, ReplicaStatus, ResyncSpeed, VerifyStatus } from '../../../contract/agent.ts';
import { within } from '../../../system/time-limit.ts';
import { BacklogAlert, backlogOf } from './backlog.ts';
import { awaitBacklog, type BacklogPorts, type Handover } from './backlog-wait.ts';
import { DiskSpace } from './disk-space.ts';
import { DistantCopies } from './distant-copies.ts';
import { apartError, errnoText, eventText, invariantErrno, peerText, toldText } from './events.ts';
import { untilListening } from '../../network/late-addresses.ts';
import { MirrorHolders } from './directory-holders.ts';
import { MirrorLag } from './distant-lag.ts';
import { checkPaths, rfsOf } from '../paths.ts';
import { engineFolder, type MirrorPorts, openValues, type OpenWay } from '../ports.ts';
import { Readdresser, sourceValues } from './readdress.ts';
import type { MirrorRecord, MirrorRole } from '../state.ts';
import { readSuperblock, type Superblock } from './superblock.ts';
import { type EngineAnswer, type EngineValues, Replica } from './process.ts';
import { Verification } from './verification.ts';
import { MirrorVolumes } from './volumes.ts';
import { reason, type Why } from '../../../messages/reason.ts';
import { reasonOfError } from '../../../messages/explain.ts';
import { readDirectoryFault } from '../../../messages/legacy.ts';

/** Writes that wait for this long without any confirmation are stuck. The status is read every second. */
const stuckMs = 900;

/** The connection of a secondary is cut for this long before its role ends. */
const cutMs = 1000;
/** The version of the control socket that added `promote`. */
const promoteSinceVersion = 9;
/** After one of these errors, the copy tries again by itself. */
const noRoom: ReadonlySet<number> = new Set([constants.errno.ENOSPC, constants.errno.EDQUOT]);
/**
 * The engines reconnect when a secondary gets in sync, and a comparison waits for that. This
 * outlasts two of their attempts, each of which may take 3 s and be followed by a pause of 1 s.
 */
const reconnectMs = 10_000;
const retryMs = 20;
/** An engine that does not answer within this time must not hold up a handover. */
const answerMs = 5000;
/** A move that can happen at any time is put off while the backlog would take longer than this. */
const shortBacklogMs = 2000;

export interface MirrorEngineHooks {
  /** True if an arbiter decides the roles. The operator then needs other commands. */
  readonly isAutomatic?: boolean;
  /** Called when the engine's status has been read again. */
  readonly changed: () => void;
  /** Called when the engine or one of its directories is gone, so that nothing can be served. */
  readonly gone: () => void;
  /** Called when the peer's engine has reported that it is leaving. */
  readonly left?: () => void;
  /** Returns whether to keep waiting for a missing address that the copy needs to be opened. */
  readonly mayWait: () => boolean;
}

export class MirrorEngine {
  /** How far this copy is behind, if it is a distant copy. */
  readonly lag: MirrorLag;
  readonly space: DiskSpace;
  readonly volumes: MirrorVolumes;
  readonly #ports: MirrorPorts;
  readonly #distant: DistantCopies;
  readonly #holders: MirrorHolders;
  readonly #readdresser: Readdresser;
  readonly #record: MirrorRecord;
  readonly #hooks: MirrorEngineHooks;
  readonly #config: () => ModuleConfig;
  #role: MirrorRole = 'prim';
  #replica: Replica | null = null;
  #verification: Verification | null = null;
  /** Resolves when the engine has accepted the order to compare. */
  #comparing: Promise<unknown> = Promise.resolve();
  #apart: HoldfastError | null = null;
  /** What is still missing to open the copy. */
  #early: HoldfastError | null = null;
  /** The last change that the peer has confirmed, and since when writes have waited for the next one. */
  #progress = { durable: undefined as number | undefined, sinceMs: 0, isStuck: false };
  #peerReason = '';
  #backlogAlert = new BacklogAlert();
  /** How many changes a resync had left out for lack of disk space at the last look. */
  #leftOut = 0;

  constructor(
    config: () => ModuleConfig,
    record: MirrorRecord,
    ports: MirrorPorts,
    hooks: MirrorEngineHooks,
  ) {
    this.#config = config;
    this.#record = record;
    this.#ports = ports;
    this.#hooks = hooks;
    this.#distant = new DistantCopies(config, ports);
    this.#holders = new MirrorHolders(config, ports);
    this.#readdresser = new Readdresser(config, ports);
    this.lag = new MirrorLag(config, ports);
    this.space = new DiskSpace({
      nowMs: ports.nowMs,
      dirs: () => config().rfs?.directories.map(({ dir }) => dir) ?? [],
      changed: () => {
        this.#lookAtSpace();
        hooks.changed();
      },
    });
    this.volumes = new MirrorVolumes(config, ports, {
      progress: () => ({
        last: this.reported.last,
        isAnswered: this.ready,
        isInSync: this.reported.peerCopy === 'in_sync',
      }),
      worker: () => (this.connected ? this.reported.worker : undefined),
      lost: (why) => {
        this.#alert('engine', true, why);
        ports.record('alert', why, {});
        hooks.gone();
      },
    });
  }

  /** True if the engine's processes answer. */
  get connected(): boolean {
    return this.#replica?.connected === true;
  }

  /** @see Replica.mayHaveServed */
  get mayHaveServed(): boolean {
    return this.#replica?.mayHaveServed === true;
  }

  /** Name of the server that this one is connected to, or waits for. */
  get peer(): string {
    const seen = this.reported.peerNode ?? 0;
    return this.#ports.peerName(this.#config(), this.#role, seen);
  }

  get peerConnected(): boolean {
    return this.peerState === 'connected';
  }

  /** As the engine reports, except that heartbeats reveal a dead primary before `sendtimeout`. */
  get peerState(): string {
    const { peer = 'none', peerNode: node = 0 } = this.reported;
    const isMute = peer === 'connected' && this.#role === 'second' && node > 0;
    return isMute && this.#ports.isSilent(this.#config(), node) ? 'lost' : peer;
  }

  /** Why the peer is not connected, as last reported by the engine; empty while it is. */
  get peerReason(): string {
    return this.#peerReason;
  }

  /** The most important reasons: no rule can bring the two copies together, or this one waits. */
  get obstacles(): readonly Why[] {
    const waits = this.#early === null ? [] : [reason('waiting', { reason: this.#early.message })];
    return this.#apart === null ? waits : [reasonOfError(this.#apart), ...waits];
  }

  /** True if an order to open the copy waits for something that may still appear. */
  get waits(): boolean {
    return this.#early !== null;
  }

  /** True if the primary acknowledges writes without its peer. */
  get alone(): boolean {
    return this.#role === 'prim' && this.reported.alone === true;
  }

  /** True if the secondary could not write. It has left, and its copy is not updated any more. */
  get failed(): boolean {
    return this.reported.failed === true;
  }

  /** True if the secondary's copy is outdated, whether it is being updated or waits. */
  get behind(): boolean {
    const state = this.reported.state ?? 'in_sync';
    return this.#role === 'second' && state !== 'in_sync';
  }

  /** True if a primary's synchronous writes are answered, or a secondary is in sync. */
  get ready(): boolean {
    return (this.peerConnected && !this.failed && !this.behind) || this.alone;
  }

  /** True if a primary's peer has stopped answering. The engine gives the connection up only after `sendtimeout`. */
  get stalled(): boolean {
    if (this.#role !== 'prim' || this.alone) return false;
    const node = this.reported.peerNode ?? 0;
    return this.#progress.isStuck || (node > 0 && this.#ports.isSilent(this.#config(), node));
  }

  /** True if clients would, or might, have to wait for the secondary's backlog after a move. */
  get hasLongBacklog(): boolean {
    const ms = backlogOf(this.values)?.takeoverMs;
    return ms === null || (ms ?? 0) > shortBacklogMs;
  }

  /** The engine's latest status under its own names; empty while it does not answer. */
  get values(): EngineAnswer {
    return this.#replica?.status ?? {};
  }

  /** The same status, with types. */
  get reported(): EngineStatus {
    return engineStatus(this.#replica?.status);
  }

  /** Finds the engine that a previous agent started. Returns false if there is none. */
  async attach(role: MirrorRole): Promise<boolean> {
    this.#role = role;
    this.#replica = this.#newReplica();
    const isThere = await this.#replica.attach();
    if (isThere) this.#holders.watch();
    else if (role === 'prim') this.volumes.engineGone();
    return isThere;
  }

  /** Finds the engine and waits for its role. Returns false if it is gone or has another role. */
  async find(role: MirrorRole): Promise<boolean> {
    if (!(await this.attach(role))) return false;
    return (await this.#replica?.whenKnown()) === true && this.reported.role === role;
  }

  /** Reads the state of the copy from the disk, for a server without a running engine. */
  superblock(): Superblock {
    return readSuperblock(join(engineFolder(this.#ports.paths, this.#config().name), 'super'));
  }

  /** Starts the engine if necessary, and gives it its role. The directories can be used then. */
  async open(role: MirrorRole, way: OpenWay): Promise<void> {
    await this.#begin(role, way);
    // The engine may have learned of a newer epoch after its last status, and uses that one.
    await this.#record.raise(this.superblock().epoch);
    const epoch =
      role === 'prim' ? await this.#nextEpoch(way.heard.epoch) : Math.max(1, this.#record.epoch);
    this.#replica = this.#newReplica();
    await this.#replica.start();
    await this.#replica.whenSettled();
    if (this.reported.role === role) return;
    await this.volumes.release(async () => {});
    await this.#replica.request('open', this.#openValues(role, epoch, way));
    this.#holders.watch();
  }

  /** Throws HF-MIRROR-042 if processes would write past the mirror after a start. */
  async refuseHeld(): Promise<void> {
    if (this.#replica === null) await this.#holders.refuse();
  }

  async #begin(role: MirrorRole, { heard }: OpenWay): Promise<void> {
    this.#role = role;
    this.#peerReason = '';
    this.#verification?.fail('the role of this server has changed');
    this.#verification = null;
    for (const what of ['engine', 'local', 'differs'] as const) this.#alert(what, false, '');
    this.#setApart(null);
    this.#distant.forget();
    if (this.#replica === null) await this.volumes.prepare();
    await checkPaths(rfsOf(this.#config()));
    if (role === 'prim') return;
    // If a VLAN or bond appears late, a failed start would count as a fault of the module.
    // The wait also ends if cluster.xml gives this server another address in the meantime.
    const listen = (): string => this.#ports.places(this.#config(), heard.primary).listen;
    await untilListening(
      () => this.#ports.whyNotListening(listen()),
      (early) => this.#setEarly(early),
      this.#hooks.mayWait,
    );
  }

  #setEarly(early: HoldfastError | null): void {
    const isNews = early !== null && early.message !== this.#early?.message;
    if (early === null && this.#early === null) return;
    this.#early = early;
    if (isNews) this.#ports.record('check', `waiting: ${early.line()}`, {});
    this.#hooks.changed();
  }

  /**
   * Returns why the directories could not be opened while no engine has them open, or null if no reason is known.
   * `force` is for a primary by force, which accepts whatever is there.
   */
  async look(force: boolean, probe = false): Promise<Why | null> {
    const config = this.#config();
    const rfs = rfsOf(config);
    try {
      await this.volumes.prepare();
      await checkPaths(rfs);
    } catch (error) {
      return messageOf(error);
    }
    const dirs = rfs.directories.map(({ dir }) => dir);
    const state = engineFolder(this.#ports.paths, config.name);
    const found = await this.#ports.engine.look(state, dirs, force, probe, rfs.journalDir);
    if (found?.code === 'JOURNAL') return reason('HF-MIRROR-051', { reason: found.text });
    if (found?.code === 'JOURNALDIR') return reason('HF-MIRROR-052', { reason: found.text });
    return found && readDirectoryFault(found.text);
  }

  /**
   * Takes a role that was decided elsewhere, under its epoch, after closing the current one. The engine keeps a role
   * that it already has from an order of a previous agent. With `isAlone`, a primary then stops waiting for its peer.
   */
  async take(role: MirrorRole, epoch: number, way: OpenWay, isAlone = false): Promise<void> {
    await this.#begin(role, way);
    const replica = (this.#replica ??= this.#newReplica());
    await replica.readAfter(async () => {
      // If the mirror becomes manual again, it begins above this epoch. The change need not wait for that.
      const results = [this.#record.raise(epoch), this.#change(replica, role, epoch, way)];
      await Promise.allSettled(results);
      await Promise.all(results);
      if (isAlone) await replica.step('alone', [['epoch', String(epoch)]]);
    });
  }

  async #change(replica: Replica, role: MirrorRole, epoch: number, way: OpenWay): Promise<void> {
    await replica.start();
    await replica.whenSettled();
    const { role: former, epoch: known, controlHighest = 1 } = this.reported;
    if (former === role && (role === 'second' || known === epoch)) return;
    const values: EngineValues = [...this.#openValues(role, epoch, way), ['decided', '1']];
    if (former === 'second' && controlHighest >= promoteSinceVersion) {
      await replica.step('promote', values);
    } else {
      // The primary is lost, so signing off would only cause a wait.
      if (former === 'second') await replica.step('cut', [['ms', String(cutMs)]]);
      // The directories stay protected in between, so that the next role need not scan them.
      await this.volumes.release(async () => {
        if (former !== 'none') await replica.step('close', [['follows', '1']]);
      });
      await replica.step('open', values);
    }
    this.#holders.watchSoon();
  }

  /** Has a secondary sync its files now, which its promotion would have to do first. An older engine refuses that. */
  askCheckpoint(): void {
    this.#replica?.step('checkpoint', []).catch(() => undefined);
  }

  #openValues(role: MirrorRole, epoch: number, way: OpenWay): EngineValues {
    const config = this.#config();
    const from = role === 'prim' ? sourceValues(this.#ports.places(config, null), this.values) : [];
    // An older engine refuses this key.
    const watch: EngineValues = (this.reported.controlHighest ?? 1) >= 4 ? [['watch', '1']] : [];
    return [...openValues(this.#ports, config, role, epoch, way), ...from, ...watch];
  }

  /** Tells a primary's engine to stop waiting for the peer, or just to use a new epoch. */
  async tell(what: 'alone' | 'joined', epoch: number): Promise<void> {
    await this.#record.raise(epoch);
    await this.#running().request(what, [['epoch', String(epoch)]]);
  }

  /** Makes writes fail that have waited for the peer this long. They are not acknowledged. */
  async giveUp(afterMs: number): Promise<void> {
    await this.#replica?.request('giveup', [['ms', String(afterMs)]]);
  }

  /** Ends the engine and leaves plain directories, or read-only ones. Resolves with what went wrong, or null. */
  async close(limitMs: number | null = null, guard = false): Promise<string | null> {
    this.#holders.end();
    const end = async () => this.#replica?.end(limitMs, guard);
    const reason = (await this.volumes.release(end)) ?? null;
    this.#replica = null;
    this.#lookAtSpace();
    this.#verification?.fail('the module was stopped');
    await this.#ports.unmountLeft(this.#config(), guard ? 'served' : 'both');
    for (const what of ['peer', 'alone', 'bypassed', 'backlog'] as const)
      this.#alert(what, false, '');
    this.#backlogAlert = new BacklogAlert();
    this.#setApart(null);
    this.#distant.forget();
    return reason;
  }

  /** @see awaitBacklog */
  awaitBacklog(handover: Handover): Promise<string | null> {
    const peer = this.reported.peerNode ?? 0;
    const ask = async (verb: string): Promise<EngineAnswer> => {
      if (this.#replica === null || this.#ports.isSilent(this.#config(), peer)) return {};
      return within(
        answerMs,
        this.#replica.step(verb, []).catch(() => ({})),
        () => ({}),
      );
    };
    const ports: BacklogPorts = {
      nowMs: () => performance.now(),
      sleep: delay,
      own: () => ask('status'),
      secondary: async () => {
        const others = await this.#ports.askOthers(this.#config()).catch(() => []);
        return others.find(({ id }) => id === peer - 1)?.replica.engine ?? {};
      },
      askCheckpoint: () => ask('checkpoint'),
      onWait: (why) =>
        this.#ports.record('check', `the ${handover} waits for the secondary: ${why}`, {}),
    };
    return awaitBacklog(ports, handover);
  }

  /** @see Agent.resync */
  async resync(speed: ResyncSpeed): Promise<void> {
    const module = this.#config().name;
    if (this.#replica === null || this.#role !== 'prim')
      throw new HoldfastError('HF-MIRROR-047', { module });
    const present = engineStatus(await this.#replica.request('status')).resyncSpeed;
    if (present === undefined) throw new HoldfastError('HF-MIRROR-049', { module });
    if (present === 'none') throw new HoldfastError('HF-MIRROR-048', { module });
    await this.#replica.request('speed', [['speed', speed]]);
  }

  /** @see Agent.verify */
  async verify(): Promise<VerifyStatus> {
    const { name } = this.#config();
    if (await this.#lacksStatements()) throw new HoldfastError('HF-MIRROR-050', { module: name });
    if (this.#verification?.status.running === true) {
      throw new HoldfastError('HF-MIRROR-012', { module: name });
    }
    const verification = new Verification(name);
    this.#verification = verification;
    this.#ports.record('check', 'comparison of both servers started', {});
    try {
      this.#comparing = this.#compare();
      await this.#comparing;
    } catch (error) {
      verification.fail(messageOf(error));
      throw error;
    }
    const found = await verification.ended;
    const outcome = found.differing === 0 ? 'equal' : `${found.differing} differences`;
    this.#ports.record('check', `comparison ended: ${outcome}`, found.figures);
    this.#alert('differs', found.differing > 0, `the servers differ in ${found.differing} places`);
    return found;
  }

  status(): ReplicaStatus {
    const config = this.#config();
    const backlog = backlogOf(this.values);
    const volumes = this.volumes.status();
    return {
      role: this.#role,
      peer: this.peer,
      peerState: this.peerState,
      peerReason: this.#peerReason,
      alone: this.alone,
      epoch: this.#record.epoch,
      port: this.#ports.port(config),
      ...(config.rfs && { lan: config.rfs.lan }),
      directories: rfsOf(config).directories.map(({ dir }) => dir),
      ...(volumes.length > 0 && { volumes }),
      distant: this.#role === 'prim' ? this.#distant.status(this.values) : [],
      behind: this.#role === 'prim' ? null : this.lag.status,
      ...(backlog && { backlog }),
      engine: this.values,
      verify: this.#verification?.statusBeside(this.values) ?? null,
    };
  }

  /** Updates the alerts for operators. `serving` is true while the application is running. */
  checkAlerts(serving: boolean): void {
    if (this.failed || this.reported.ownFailed === true)
      this.#alert('local', true, 'its copy on this server has failed');
    const leftOut = this.reported.leftOut ?? 0;
    if (leftOut > this.#leftOut && this.reported.state === 'inconsistent') {
      const full = 'the disk of this server is too full for the resynchronisation';
      this.#alert('local', true, `${full}: free up space; it then continues`);
    }
    this.#leftOut = leftOut;
    const bypassed = 'files were changed past the replication, and the copies may differ';
    this.#alert('bypassed', this.reported.bypassed === true, bypassed);
    const backlog = this.#role === 'second' ? backlogOf(this.values) : null;
    const slow = this.#backlogAlert.look(backlog, this.#ports.nowMs());
    this.#alert('backlog', slow !== null, slow ?? '', 'warning');
    const { peer } = this;
    if (this.#role === 'prim') this.#distant.checkAlerts(this.values, serving);
    const what =
      this.#role === 'prim' ? 'synchronous writes are waiting' : 'this copy may be outdated';
    const isCut = serving && !this.ready && !this.peerConnected;
    this.#alert('peer', isCut, `${peer} is not connected; ${what}`);
    this.#alert(
      'alone',
      serving && this.alone,
      this.peerConnected
        ? 'new changes exist only on this server until the other copy is up to date'
        : 'it runs alone: new changes exist only on this server',
    );
  }

  abandon(): void {
    this.space.end();
    this.volumes.end();
    this.#holders.end();
    this.#replica?.abandon();
    this.#verification?.fail('the agent ended');
  }

  /**
   * Returns true if a comparison would find what a resync has yet to send. Changes that are sent
   * from the ring do not count, because they arrive before it.
   */
  async #lacksStatements(): Promise<boolean> {
    const answer = await this.#running().request('status');
    const { peerCopy, resync = 0, resyncKind } = engineStatus(answer);
    return peerCopy === 'resync' && resync !== 0 && resyncKind !== 'catch_up';
  }

  /** Resolves when the engine has begun to compare. */
  async #compare(): Promise<void> {
    const byMs = performance.now() + reconnectMs;
    for (;;) {
      try {
        return void (await this.#running().request('verify'));
      } catch (error) {
        const isAway = error instanceof HoldfastError && error.code === 'HF-MIRROR-030';
        if (!isAway || performance.now() > byMs) throw error;
      }
      await delay(retryMs);
    }
  }

  /** A comparison is valid only on the connection on which it began. */
  #compareAgain(): void {
    if (this.#verification?.running !== true) return;
    // This is refused if the comparison began on this connection. Its result then arrives here.
    this.#comparing.then(() => this.#replica?.request('verify')).catch(() => undefined);
  }

  #setApart(apart: HoldfastError | null): void {
    this.#apart = apart;
    this.#alert('apart', apart !== null, apart === null ? '' : `${apart.line()}. ${apart.hint}`);
  }

  #onEvent(name: string, values: EngineAnswer): void {
    if (this.#distant.take(name, values)) return;
    if (this.#verification?.take(name, values) === true) return;
    switch (name) {
      case 'peer': {
        const state = values['state'] ?? 'unknown';
        this.#peerReason = state === 'connected' ? '' : peerText(values);
        if (state === 'connected') this.#compareAgain();
        else this.#verification?.fail('the connection was lost');
        if (state === 'left') this.#hooks.left?.();
        const { peer } = this;
        const isManualPrimary = this.#role === 'prim' && this.#hooks.isAutomatic !== true;
        const apart = apartError(
          this.#config().name,
          peer,
          values,
          isManualPrimary,
          this.#ports.node,
        );
        if (apart !== null || state === 'connected') this.#setApart(apart);
        const said = apart?.line() ?? `${peer} ${peerText(values)}`;
        this.#ports.record('peer', `replication: ${said}`, values);
        return;
      }
      case 'local_failed': {
        const error = errnoText(values);
        const isFull = noRoom.has(Number(values['errno']));
        const next = isFull ? 'free up space; it then continues' : 'stop it, then repair the disk';
        this.#alert(
          'local',
          true,
          Number(values['errno']) === invariantErrno
            ? `${error}: report that with \`holdfast doctor --bundle\`, then stop and start the module on this server`
            : `a file could not be written on this server (${error}): ${next}`,
        );
        this.#ports.record('alert', `the local copy failed: ${error}`, values);
        return;
      }
      case 'insync':
        // A failed copy is equal to the primary's again.
        if (this.#role === 'second') this.#alert('local', false, '');
        else this.volumes.follow(true);
        this.#ports.record('peer', `replication: ${eventText(name, values)}`, values);
        return;
      case 'role':
        this.#ports.record('peer', `replication: role ${values['role'] ?? '?'}`, values);
        if (values['role'] === 'none') this.#hooks.gone();
        return;
      case 'unmounted': {
        const dir = values['dir'] ?? 'a directory';
        const text = `${dir} was unmounted by another program`;
        this.#alert('engine', true, `${text}; the copies are compared at the next start`);
        this.#ports.record('alert', text, values);
        // The application has lost its directory. It is stopped first, then the role ends.
        this.#hooks.gone();
        return;
      }
      case 'resumed':
        // The comparison ran in the previous worker.
        this.#verification?.fail('the engine was restarted');
        this.#ports.record('peer', `replication: resumed ${pauseText(values)}`, values);
        return;
      default: {
        const told = toldText(this.#config().name, name, values);
        const said = told ?? eventText(name, values);
        this.#ports.record('peer', `replication: ${said}`, values);
      }
    }
  }

  #onStatus(): void {
    const { epoch = 0, waiters = 0 } = this.reported;
    // This is only a record. The engine stores the epoch itself, and acts on that.
    if (epoch > this.#record.epoch) this.#record.raise(epoch).catch(() => undefined);
    if (this.#role === 'second') this.lag.look();
    this.#lookAtSpace();
    this.volumes.follow();
    const durable = waiters > 0 ? this.reported.durable : undefined;
    const nowMs = this.#ports.nowMs();
    const sinceMs =
      durable !== undefined && durable === this.#progress.durable ? this.#progress.sinceMs : nowMs;
    this.#progress = { durable, sinceMs, isStuck: nowMs - sinceMs >= stuckMs };
    if (this.#replica !== null) void this.#readdresser.follow(this.#replica);
    this.#hooks.changed();
  }

  #lookAtSpace(): void {
    this.space.look(this.reported);
    this.#alert('full', this.space.isFull, 'writes have failed for lack of space on this server');
  }

  #onGone(): void {
    this.#alert('engine', true, 'it was stopped because its replication engine has ended');
    this.#verification?.fail('the engine ended');
    this.volumes.engineGone();
    this.#hooks.gone();
  }

  async #nextEpoch(heard: number): Promise<number> {
    const known = this.reported.epoch ?? 0;
    return this.#record.raise(Math.max(known, heard, this.#record.epoch) + 1);
  }

  #newReplica(): Replica {
    return new Replica({
      paths: this.#ports.paths,
      module: this.#config().name,
      access: this.#ports.engine,
      onEvent: (name, values) => this.#onEvent(name, values),
      onStatus: () => this.#onStatus(),
      onGone: () => this.#onGone(),
    });
  }

  #running(): Replica {
    if (this.#replica !== null) return this.#replica;
    throw new HoldfastError('HF-MIRROR-002', { module: this.#config().name });
  }

  #alert(
    what: ModuleAlertName,
    on: boolean,
    message: string,
    severity: Alert['severity'] = 'critical',
  ): void {
    const { name } = this.#config();
    this.#ports.alert(alertId(what, { module: name }), on, severity, `${name}: ${message}`);
  }
}

function pauseText({ pause_us: pauseUs }: EngineAnswer): string {
  return pauseUs === undefined ? '' : `after ${Math.round(Number(pauseUs) / 1000)} ms`;
}
