/** Creates the mirrors of a node from its parts, and carries out the orders that only mirrors accept. */
import { BucketRegister } from '../../arbiter/bucket.ts';
import { mustHavePassed } from '../../arbiter/bucket-setup.ts';
import { alertId } from '../../messages/alert-ids.ts';
import { HoldfastError } from '../../errors.ts';
import type { ClusterConfig, ModuleConfig } from '../../config/model.ts';
import { moduleDirs } from '../../module/name.ts';
import type {
  ModuleStatus,
  ModuleVerb,
  ResyncSpeed,
  SecondWay,
  VerifyStatus,
} from '../../contract/agent.ts';
import type { Hosted } from '../hosted-module.ts';
import { ManualMirror } from './manual/runner.ts';
import { MirrorPorts, type MirrorPortsOptions } from './ports.ts';
import { MirrorRecord } from './state.ts';
import type { PeerTable } from '../peers/peers.ts';
import { serves } from '../policy/condition.ts';
import { isPlannedSwap } from '../policy/swap.ts';
import type { RecordFile } from '../state/module-record.ts';
import { AutomaticMirror } from './automatic/runner.ts';
import { peerOf } from './automatic/ports.ts';
import {
  isAutomatic,
  AutomaticMirrors,
  type AutomaticMirrorsOptions,
} from './automatic/mirrors.ts';

export interface MirrorsOptions
  extends Omit<MirrorPortsOptions, 'number' | 'clusterId' | 'record'>,
    Omit<AutomaticMirrorsOptions, keyof MirrorPortsOptions> {
  readonly peerTable: Pick<PeerTable, 'checkPort'>;
  /** Returns a module. Throws HF-AGENT-003 or -004. */
  readonly hosted: (module: string) => Hosted;
  readonly record: (module: string, ...what: Parameters<MirrorPortsOptions['record']>) => void;
  /** Throws HF-AGENT-014 or -015 if this server does not take part. */
  readonly mustTakePart: () => void;
  /** Records that the module should run, including after a restart of the server. */
  readonly want: (module: string) => Promise<void>;
}

export class Mirrors {
  readonly #lastVerbs = new WeakMap<Hosted, ModuleVerb>();
  readonly #options: MirrorsOptions;
  readonly #automatic: AutomaticMirrors;

  constructor(options: MirrorsOptions) {
    this.#options = options;
    this.#automatic = new AutomaticMirrors(options);
  }

  async host(config: ModuleConfig, module: RecordFile): Promise<ManualMirror | AutomaticMirror> {
    const { paths, alert, record, cluster, me, checks } = this.#options;
    const { name } = config;
    const epochs = await MirrorRecord.open(moduleDirs(paths, name).state, (error) =>
      alert(alertId('epoch', { module: name }), error !== null, 'critical', error?.line() ?? ''),
    );
    const ports = new MirrorPorts({
      ...this.#options,
      number: module.value.number,
      clusterId: this.#options.fabric.clusterId,
      isSilent: (...who) => this.#options.exchange.isSilent(...who),
      record: (...what) => record(name, ...what),
    });
    const shared = this.#automatic;
    if (isAutomatic(config, cluster(), me)) return shared.host(config, ports, epochs, module);
    const vip = shared.distantVip(name, ports);
    const untried = {
      read: () => module.value.untriedManual,
      write: (untriedManual: readonly string[]) => void module.change({ untriedManual }),
    };
    return new ManualMirror(config, epochs, ports, { checks, untried }, vip, shared.clients(ports));
  }

  /**
   * Returns whether the configuration of the module or the cluster requires a different kind of
   * mirror than the current one.
   */
  isOther(hosted: Hosted, config: ModuleConfig): boolean {
    const { cluster, me } = this.#options;
    if (!isAutomatic(config, cluster(), me)) return hosted instanceof AutomaticMirror;
    return !(hosted instanceof AutomaticMirror) || hosted.peer !== peerOf(config, me);
  }

  /**
   * Throws HF-AGENT-006 if a new cluster.xml would turn a running mirror from manual to automatic
   * or back, which is possible only while it is stopped. The arbiter can be replaced by another one
   * while the mirror is running. The new register is empty, so a primary creates the record again
   * with a higher incarnation, after its peer has promised to accept no lower one.
   */
  checkArbiter(hosted: Hosted, next: ClusterConfig): void {
    const { cluster, me } = this.#options;
    const decides = (one: ClusterConfig): boolean => isAutomatic(hosted.config, one, me);
    // On the server of a distant copy, the mirror is manual in any case.
    if (hosted.stopped || decides(next) === decides(cluster())) return;
    const what = '<arbiter> of cluster.xml';
    throw new HoldfastError('HF-AGENT-006', { module: hosted.name, what });
  }

  /** @see Agent.retestArbiter */
  async retestArbiter(): Promise<void> {
    const { arbiter } = this.#options.cluster();
    const register = this.#automatic.register();
    if (arbiter?.type !== 'bucket' || !(register instanceof BucketRegister)) return;
    mustHavePassed(await register.trust.renew(), arbiter, this.#options.node);
  }

  /** Checks an operator's order to start. Throws HF-MIRROR-014 or -042. */
  async checkStart(hosted: Hosted): Promise<void> {
    this.#checkPort(hosted);
    if (hosted instanceof AutomaticMirror) await hosted.refuseHeld();
  }

  /** A manual mirror compares the ports itself, when it asks the other servers for their roles. */
  #checkPort(hosted: Hosted): void {
    if (!(hosted instanceof AutomaticMirror) || !hosted.stopped) return;
    this.#options.peerTable.checkPort(hosted.peer, hosted.name);
  }

  async prim(module: string, alone: boolean, force: boolean): Promise<ModuleStatus> {
    const mirror = this.#mirror(module, 'prim');
    this.#options.mustTakePart();
    const order = `prim${alone ? ' alone' : ''}${force ? ' force' : ''}`;
    this.#options.record(module, 'command', order, { event: 'order', order, alone, force });
    if (!force) this.#checkPort(mirror);
    if (!force) await mirror.refuseHeld();
    if (mirror instanceof AutomaticMirror) {
      await this.#options.want(module);
      await mirror.prim(force);
    } else await mirror.prim(alone, force);
    return mirror.status();
  }

  async second(module: string, way: SecondWay): Promise<ModuleStatus> {
    const mirror = this.#mirror(module, 'second');
    this.#options.mustTakePart();
    const order = way === 'plain' ? 'second' : `second ${way}`;
    this.#options.record(module, 'command', order, { event: 'order', order, way });
    this.#checkPort(mirror);
    await mirror.refuseHeld();
    if (mirror instanceof AutomaticMirror) await this.#options.want(module);
    await mirror.second(way);
    return mirror.status();
  }

  /** Floating addresses share the lists of connections with the mirrors. */
  readonly clients: AutomaticMirrors['clients'] = (ports) => this.#automatic.clients(ports);

  /** Waits until the secondary could take over quickly. Rejects with HF-MIRROR-055 if that takes too long. */
  async prepareSwap(module: string): Promise<void> {
    const hosted = this.#options.hosted(module);
    if (!(hosted instanceof AutomaticMirror) || !isPlannedSwap(hosted.status())) return;
    const reason = await hosted.awaitBacklog('swap');
    if (reason === null) return;
    const refusal = new HoldfastError('HF-MIRROR-055', { module, reason });
    this.#options.record(module, 'refusal', refusal.message, {});
    throw refusal;
  }

  /**
   * Does the same before a primary stops, which is how a manual mirror hands over. The backlog never refuses a stop,
   * but the last command counts: this rejects with HF-MIRROR-057 if a different one has been given meanwhile.
   */
  async prepareCommand(hosted: Hosted, verb: ModuleVerb): Promise<void> {
    if (!(hosted instanceof AutomaticMirror || hosted instanceof ManualMirror)) return;
    this.#lastVerbs.set(hosted, verb);
    if ((verb !== 'stop' && verb !== 'stopstart') || !serves(hosted.status())) return;
    await hosted.awaitBacklog('stop');
    const later = this.#lastVerbs.get(hosted) ?? verb;
    if (later === verb || (verb === 'stop' && later === 'forcestop')) return;
    throw new HoldfastError('HF-MIRROR-057', { module: hosted.name, verb, later });
  }

  async swap(module: string, sync: boolean, mayReturn = sync): Promise<ModuleStatus> {
    const verb = sync ? 'swap' : 'swap nosync';
    const mirror = this.#automaticOne(module, verb);
    this.#options.record(module, 'command', verb, { event: 'order', order: verb, sync });
    await mirror.swap(sync, mayReturn);
    return mirror.status();
  }

  async failover(module: string, on: boolean): Promise<ModuleStatus> {
    const verb = `failover ${on ? 'on' : 'off'}`;
    const mirror = this.#automaticOne(module, verb);
    this.#options.record(module, 'command', verb, { event: 'order', order: verb, on });
    await mirror.failover(on);
    return mirror.status();
  }

  async verify(module: string): Promise<VerifyStatus> {
    const mirror = this.#mirror(module, 'verify');
    this.#options.record(module, 'command', 'verify', {});
    return mirror.verify();
  }

  async resync(module: string, speed: ResyncSpeed): Promise<ModuleStatus> {
    const mirror = this.#mirror(module, 'resync');
    await mirror.resync(speed);
    this.#options.record(module, 'command', `resync ${speed}`, {});
    return mirror.status();
  }

  /** Returns an automatic mirror. Throws HF-MIRROR-005 if it is manual. */
  #automaticOne(module: string, verb: string): AutomaticMirror {
    const mirror = this.#mirror(module, verb);
    if (mirror instanceof AutomaticMirror) return mirror;
    throw new HoldfastError('HF-MIRROR-005', { module, verb });
  }

  #mirror(module: string, verb: string): ManualMirror | AutomaticMirror {
    const hosted = this.#options.hosted(module);
    if (hosted instanceof ManualMirror || hosted instanceof AutomaticMirror) return hosted;
    throw new HoldfastError('HF-MIRROR-004', { module, verb });
  }
}
