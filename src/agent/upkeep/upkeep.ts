/**
 * Restores what other programs may remove from the devices of this server, and limits the logs of
 * daemons.
 */
import { alertId } from '../../messages/alert-ids.ts';
import type { ClusterConfig } from '../../config/model.ts';
import { HoldfastError } from '../../errors.ts';
import { moduleDirs } from '../../module/name.ts';
import { boundUserlogs } from '../../module/userlog.ts';
import type { Paths } from '../../system/paths.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Fabric } from '../network/fabric.ts';
import type { Hosted } from '../hosted-module.ts';
import { type AddressChange, Moving } from '../membership/address-change.ts';
import { checkFencing } from '../mirror/automatic/fence-check.ts';
import { checkFirewall } from '../network/firewall-check.ts';
import { Strays } from './misplaced-addresses.ts';

/**
 * Time between rounds of checks, for changes that the kernel does not report and repairs that have
 * failed.
 */
const everyMs = 1000;
/** Number of rounds between checks of the logs. */
const logsEach = 10;
/**
 * Number of rounds between checks of the firewall and the fencing file. The first one follows soon
 * after the start.
 */
const firewallEach = 60;
const firewallFirst = 5;
/** Time from a kernel event to the check, because related events arrive together. */
const soonMs = 5;

export interface UpkeepPorts {
  readonly paths: Paths;
  readonly fabric: Pick<Fabric, 'lookAfter' | 'devices' | 'links' | 'ownMacs' | 'link'> &
    Partial<Pick<Fabric, 'updateMacs'>>;
  readonly me: number;
  readonly cluster: () => ClusterConfig;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly modules: () => Iterable<readonly [string, Hosted]>;
  /**
   * Reports changed MAC addresses of this server's devices to the peers, which forward packets to
   * them.
   */
  readonly greetAll: () => void;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
  readonly addressChange: AddressChange;
}

/** Starts the checks, which run as long as the process. */
export function startUpkeep(ports: UpkeepPorts): void {
  const devices = new DeviceCare(ports);
  const strays = new Strays({ ...ports, addresses: () => ports.fabric.link.addresses() });
  const moving = new Moving({ ...ports, link: ports.fabric.link });
  let soon: NodeJS.Timeout | null = null;
  let turn = 0;
  ports.fabric.links.subscribe((event) => {
    // An added address needs no check. After any other event, something may be missing or may have
    // become repairable.
    if (event.kind === 'addr' && event.added) return;
    soon ??= setTimeout(() => {
      soon = null;
      devices.look();
    }, soonMs).unref();
  });
  setInterval(() => {
    devices.look();
    strays.look();
    // If this fails, the next round tries again.
    void moving.look().catch(() => undefined);
    if (++turn % logsEach === 0) void boundLogs(ports);
    if (turn % firewallEach === firewallFirst) {
      void checkFirewall(ports.modules(), ports.cluster(), ports.alerts);
      checkFencing(ports.cluster(), ports.me, ports.alerts);
    }
  }, everyMs).unref();
}

class DeviceCare {
  readonly #ports: UpkeepPorts;
  /** Devices on which something could not be restored. */
  #broken: ReadonlySet<string> = new Set();
  /** The hook of each device at the last look. */
  #hooks: ReadonlyMap<string, string> = new Map();
  #macs: string;

  constructor(ports: UpkeepPorts) {
    this.#ports = ports;
    this.#macs = this.#ownMacs();
  }

  look(): void {
    const { fabric, alerts, record, greetAll } = this.#ports;
    const broken = new Set<string>();
    for (const { device, mended, failed } of fabric.lookAfter()) {
      for (const what of mended) {
        record(`another program removed ${what} on ${device}; it has been restored`, {
          device,
          what,
        });
      }
      if (failed === '') continue;
      broken.add(device);
      const error = new HoldfastError('HF-NATIVE-014', { device, reason: failed });
      alerts.set(alertId('deviceFilter', { device }), true, 'critical', error.line());
    }
    for (const device of this.#broken) {
      if (!broken.has(device))
        alerts.set(alertId('deviceFilter', { device }), false, 'critical', '');
    }
    this.#broken = broken;
    this.#lookAtHooks();
    const macs = this.#ownMacs();
    if (macs === this.#macs) return;
    greetAll();
    try {
      fabric.updateMacs?.();
      this.#macs = macs;
    } catch {
      // A device has just gone. The next round tries again.
    }
  }

  /** Records moves of a filter. A hook is an alert only if the configuration names another one. */
  #lookAtHooks(): void {
    const { fabric, alerts, record } = this.#ports;
    const alert = (device: string, text: string): void =>
      alerts.set(alertId('deviceHook', { device }), text !== '', 'warning', text);
    const hooks = new Map<string, string>();
    for (const one of fabric.devices()) {
      const { device, hook, reasons, conntrackRefused } = one.info();
      hooks.set(device, hook);
      if (conntrackRefused !== undefined && !this.#hooks.has(device)) {
        const text = `the filter of ${device} cannot see connections to published ports`;
        record(`${text}, so they break when a farm moves clients: ${conntrackRefused}`, { device });
      }
      if ((this.#hooks.get(device) ?? hook) !== hook) {
        const text = [`the filter of ${device} has moved to ${hook}`, ...reasons].join('; ');
        record(text, { device, hook });
      }
      alert(device, one.hook.unmet());
    }
    for (const device of this.#hooks.keys()) if (!hooks.has(device)) alert(device, '');
    this.#hooks = hooks;
  }

  #ownMacs(): string {
    try {
      return JSON.stringify(this.#ports.fabric.ownMacs());
    } catch {
      return this.#macs ?? '';
    }
  }
}

/**
 * Limits the logs of scripts. A program that a start script leaves running keeps writing to the
 * script's log.
 */
async function boundLogs({ paths, modules }: UpkeepPorts): Promise<void> {
  for (const [name, { config }] of modules()) {
    const maxBytes = (config.user?.userlogKib ?? 2048) * 1024;
    // If a log cannot be cut (full disk), the next round tries again.
    // oxlint-disable-next-line no-await-in-loop
    await boundUserlogs(moduleDirs(paths, name).log, maxBytes).catch(() => 0);
  }
}
