/**
 * Runs what only observes this server: the watches of certificates and of idle addresses, and the counting for the
 * metrics. Nothing that serves clients depends on it.
 */
import type { ModuleConfig } from '../config/model.ts';
import type { Paths } from '../system/paths.ts';
import type { Alerts } from './alerts/active-alerts.ts';
import { type CertificatePorts, CertificateWatch } from './alerts/certificate-expiry.ts';
import type { Fabric } from './network/fabric.ts';
import type { Agent, NodeStatus } from '../contract/agent.ts';
import { IdleWatch } from './network/idle-alert.ts';
import type { MetricsPage } from '../system/prometheus-format.ts';
import type { NodeHistory } from './history/history.ts';
import { SecondLag } from './mirror/engine/secondary-lag.ts';
import { TakeoverMetrics } from './metrics/takeover-metrics.ts';

interface Asked {
  ask(call: { readonly method: 'GET'; readonly path: string }): Promise<unknown>;
}

export interface ObserverPorts {
  readonly paths: Pick<Paths, 'consoleCertificate'>;
  readonly keys: CertificatePorts['keys'];
  readonly alerts: Pick<Alerts, 'set'>;
  readonly beat: { nowMs(): number };
  readonly fabric: Pick<Fabric, 'devices'>;
  readonly node: Pick<Agent, 'node' | 'status' | 'events'> & { configs(): readonly ModuleConfig[] };
  readonly past: Pick<NodeHistory, 'traffic'>;
  /** Provides a client for the API of another server. */
  readonly service: { client(node: string): Asked };
}

const everyMs = 5000;
/** Number of rounds between looks at the certificates. */
const certificatesEach = 12;

export class Observers {
  readonly #ports: ObserverPorts;
  readonly #certificates: CertificateWatch;
  readonly #idle: IdleWatch;
  readonly #takeovers: TakeoverMetrics;
  readonly #lag = new SecondLag();
  #round = 0;

  /** Create it before the modules are loaded, so that what happens to them is counted. */
  constructor(ports: ObserverPorts) {
    const { paths, keys, alerts, fabric, node, past, service } = ports;
    const wallMs = (): number => Date.now();
    this.#ports = ports;
    this.#takeovers = new TakeoverMetrics(node);
    const consoleFolder = paths.consoleCertificate;
    this.#certificates = new CertificateWatch({ keys, consoleFolder, alerts, wallMs });
    this.#idle = new IdleWatch({
      book: past.traffic,
      alerts,
      wallMs,
      devices: () => fabric.devices(),
      configs: () => node.configs(),
      ask: async (other, slots) =>
        await service.client(other).ask({ method: 'GET', path: `/traffic?slots=${slots}` }),
    });
  }

  /** Begins to look, for as long as the process runs. */
  async start(): Promise<void> {
    await this.#ports.past.traffic.open();
    // A device may disappear while its counters are read. That must not end the agent.
    const look = (): void => void this.#look().catch(() => undefined);
    look();
    setInterval(look, everyMs).unref();
  }

  /** Adds its metrics to a page. */
  write(page: MetricsPage, status: NodeStatus): void {
    const nowMs = this.#count(status);
    this.#takeovers.write(page);
    this.#lag.write(page, nowMs);
    this.#certificates.write(page);
  }

  async #look(): Promise<void> {
    const status = this.#ports.node.status();
    this.#count(status);
    const isDue = this.#round++ % certificatesEach === 0;
    await Promise.all([isDue ? this.#certificates.look() : null, this.#idle.look(status)]);
  }

  /** Brings the figures up to date, and returns the time for which they apply. */
  #count({ modules }: NodeStatus): number {
    const nowMs = this.#ports.beat.nowMs();
    this.#takeovers.look(modules);
    this.#lag.look(modules, nowMs);
    return nowMs;
  }
}
