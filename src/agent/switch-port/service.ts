/**
 * Watches the switch ports under the virtual IPs of this server, exchanges the findings with the
 * peers, and raises the alerts. The modules treat a dead port as they treat a lost link.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { clientAddrsOf } from '../../config/arrival.ts';
import type { ClusterConfig } from '../../config/model.ts';
import type { PeerChannel } from '../../contract/agent.ts';
import { hasLost, portInit } from '../../core/network/switch-port.ts';
import { messageOf } from '../../errors.ts';
import { alertId } from '../../messages/alert-ids.ts';
import type { Logger } from '../../system/logger.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Fabric } from '../network/fabric.ts';
import type { WatchedDevice } from '../../machine/interfaces.ts';
import type { PeerTable } from '../peers/peers.ts';
import { Kept } from '../state/runtime.ts';
import { portError, type PortFault, type WatchPorts } from './faults.ts';
import { Prober } from './prober.ts';
import { findingsOf, Surveyor } from './surveyor.ts';
import { type DeviceReport, reportsSchema, stateSchema } from './wire.ts';

export interface SwitchPortParts {
  readonly me: number;
  readonly paths?: Pick<Paths, 'run'>;
  readonly beat: { nowMs(): number };
  readonly fabric: Pick<Fabric, 'link' | 'links'>;
  readonly channel: Pick<PeerChannel, 'send'>;
  readonly peerTable: Pick<PeerTable, 'get' | 'isHeard' | 'watchesPorts'>;
  readonly alerts: Pick<Alerts, 'raise' | 'clear'>;
  readonly logger: Pick<Logger, 'warn'>;
  readonly cluster: () => ClusterConfig;
}

interface Subscriber {
  readonly places: readonly { readonly device: WatchedDevice; readonly vips: readonly string[] }[];
  readonly changed: () => void;
  faults: readonly PortFault[];
  alert?: string | undefined;
}

export class SwitchPorts {
  readonly #parts: SwitchPortParts;
  readonly #prober: Prober;
  readonly #subscribers = new Map<string, Subscriber>();
  readonly #surveyors = new Map<WatchedDevice, Surveyor>();
  readonly #reports = new Map<number, readonly DeviceReport[]>();
  #lastFailure = '';

  constructor(parts: SwitchPortParts) {
    this.#parts = parts;
    this.#prober = new Prober(parts.fabric.link);
    parts.fabric.links.subscribe((event) => {
      for (const [device, surveyor] of this.#surveyors) {
        if (event.kind === 'addr' && this.#vipsOf(device).includes(event.addr)) continue;
        if (event.kind === 'overrun' || event.device === device.name) surveyor.wake();
      }
    });
  }

  readonly watch: WatchPorts = ({ name, vip }, devices, changed) => {
    const places = devices.flatMap((device, at) => {
      const iface = vip?.interfaces[at];
      const vips = iface === undefined ? [] : clientAddrsOf(iface);
      return iface?.check === true && vips.length > 0 ? { device, vips } : [];
    });
    const subscriber: Subscriber = { places, changed, faults: [] };
    this.#subscribers.set(name, subscriber);
    this.#followSubscribers();
    this.#update(name, subscriber);
    return {
      faults: () => subscriber.faults,
      end: () => {
        if (this.#subscribers.get(name) !== subscriber) return;
        this.#subscribers.delete(name);
        this.#parts.alerts.clear(alertId('switchPort', { module: name }));
        this.#followSubscribers();
      },
    };
  };

  /** Surveys all devices soon, because heartbeats have stopped or returned. */
  wake(): void {
    for (const surveyor of this.#surveyors.values()) surveyor.wake();
  }

  /** Returns false if the message is not valid. */
  onMessage(from: number, message: unknown): boolean {
    const { data } = reportsSchema.safeParse(message);
    if (data === undefined) return false;
    const before = this.#reports.get(from) ?? [];
    this.#reports.set(from, data);
    if (!isDeepStrictEqual(before.map(findingsOf), data.map(findingsOf))) this.wake();
    return true;
  }

  /** Sends the reports of this server to a peer, if its version reads them. */
  tell(node: number): void {
    const { peerTable, channel } = this.#parts;
    const message = [...this.#surveyors.values()].flatMap(({ report }) => report ?? []);
    if (peerTable.watchesPorts(node)) channel.send(node, { kind: 'switchPorts', message });
    else this.#reports.delete(node);
  }

  #tellAll(): void {
    for (const { id } of this.#parts.cluster().nodes) this.tell(id);
  }

  get #places(): Subscriber['places'] {
    return [...this.#subscribers.values()].flatMap(({ places }) => places);
  }

  #vipsOf(device: WatchedDevice): readonly string[] {
    return this.#places.flatMap((place) => (place.device === device ? place.vips : []));
  }

  readonly #isRunning = (node: number): boolean =>
    this.#parts.peerTable.get(node)?.reach === 'both';

  #peersOf(device: WatchedDevice) {
    const own = this.#vipsOf(device);
    return [...this.#reports].flatMap(([node, reports]) => {
      const report = reports.find(({ vips }) => vips.some((vip) => own.includes(vip)));
      return report !== undefined && this.#isRunning(node) ? { ...report, node } : [];
    });
  }

  #followSubscribers(): void {
    const wanted = new Set(this.#places.map(({ device }) => device));
    for (const [device, surveyor] of this.#surveyors) {
      if (wanted.delete(device)) continue;
      surveyor.end();
      this.#surveyors.delete(device);
      this.#tellAll();
    }
    for (const device of wanted) this.#surveyors.set(device, this.#open(device));
    this.wake();
  }

  #open(device: WatchedDevice): Surveyor {
    const { me, paths, beat, fabric, cluster, peerTable } = this.#parts;
    // Without this file, a new agent would take the clients back to a dead port.
    const kept = paths && new Kept(join(paths.run, 'switch-ports', device.name), stateSchema);
    const surveyor: Surveyor = new Surveyor(kept?.read() ?? portInit, {
      me,
      cluster,
      link: fabric.link,
      prober: this.#prober,
      nowMs: () => beat.nowMs(),
      device: () => device.name,
      vips: () => this.#vipsOf(device),
      peers: () => this.#peersOf(device),
      isRunning: this.#isRunning,
      isHeard: (node, lan) => peerTable.isHeard(node, lan),
      surveyed: (isNews) => {
        if (isNews || surveyor.state.report.loss !== 'none') this.#tellAll();
        else
          for (const peer of this.#peersOf(device)) if (peer.loss !== 'none') this.tell(peer.node);
        for (const [module, one] of this.#subscribers) if (this.#update(module, one)) one.changed();
        if (isNews) kept?.write(surveyor.state);
      },
      failed: (error) => this.#logOnce(messageOf(error)),
    });
    return surveyor;
  }

  #logOnce(reason: string): void {
    if (reason === this.#lastFailure) return;
    this.#lastFailure = reason;
    this.#parts.logger.warn('a switch port could not be examined', { reason });
  }

  #faultOf(device: WatchedDevice): PortFault | null {
    const { report, better } = this.#surveyors.get(device)?.state ?? portInit;
    const { verdict, loss, heard } = report;
    if (verdict === 'ok') return null;
    const lost = this.#peersOf(device).filter((peer) => hasLost(report, peer));
    const apart = [
      ...new Set([...(loss === 'all' ? better : []), ...lost.map(({ node }) => node)]),
    ];
    return { device: device.name, verdict, better, apart, receives: heard.length > 0 };
  }

  /** Brings the faults and the alert of a module up to date. Returns whether they have changed. */
  #update(module: string, subscriber: Subscriber): boolean {
    const faults = subscriber.places.flatMap(({ device }) => this.#faultOf(device) ?? []);
    if (isDeepStrictEqual(faults, subscriber.faults)) return false;
    subscriber.faults = faults;
    const { alerts } = this.#parts;
    const [id, error] = [alertId('switchPort', { module }), portError(module, faults)];
    if (error?.line() !== subscriber.alert) alerts.clear(id);
    subscriber.alert = error?.line();
    if (error !== null) alerts.raise(id, 'critical', `${error.line()}. ${error.hint}`);
    return true;
  }
}
