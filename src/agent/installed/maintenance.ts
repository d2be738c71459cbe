/**
 * Maintenance of modules: for a limited time, their checks lead to no action. It is stored with the module, so that
 * it outlives the agent and the server.
 */
import { readFileSync } from 'node:fs';
import { alertId } from '../../messages/alert-ids.ts';
import {
  type Maintenance,
  maintenanceAt,
  maintenanceMaxMs,
  maintenanceStoreMs,
} from '../../core/checks/maintenance.ts';
import { HoldfastError } from '../../errors.ts';
import type { Alerts } from '../alerts/active-alerts.ts';
import type { Entry } from './active-config.ts';
import type { EventRecord, MaintenanceOrder, MaintenanceStatus } from '../../contract/agent.ts';

export interface MaintenancePorts {
  /** Time since the server was booted. */
  readonly nowMs: () => number;
  readonly alerts: Pick<Alerts, 'set'>;
  readonly modules: ReadonlyMap<string, Entry>;
  readonly record: (module: string, kind: EventRecord['kind'], text: string) => void;
}

export class MaintenanceOrders {
  readonly #ports: MaintenancePorts;
  readonly #boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  readonly #timers = new Map<string, NodeJS.Timeout>();

  constructor(ports: MaintenancePorts) {
    this.#ports = ports;
  }

  /** Begins maintenance, or replaces or ends it. Throws HF-AGENT-004, -045. */
  async order(name: string, entry: Entry, order: MaintenanceOrder | null): Promise<void> {
    const { hosted, record } = entry;
    if (hosted === null) throw new HoldfastError('HF-AGENT-004', { module: name });
    if (hosted.isDistant === true) throw new HoldfastError('HF-AGENT-045', { module: name });
    if (order === null) {
      if (record.value.maintenance !== null) await this.#end(name, entry, 'an operator ended it');
      return;
    }
    const { reason, forMs } = order;
    const leftMs = Math.min(forMs, maintenanceMaxMs);
    const begun = { reason, leftMs, atMs: this.#ports.nowMs(), boot: this.#boot };
    hosted.maintain(true);
    await record.change({ maintenance: begun });
    this.#ports.record(name, 'check', this.#text(begun));
    this.#follow(name, entry);
  }

  /** Continues what the previous agent left, or what was in force before a reboot. */
  resume(): void {
    for (const [name, entry] of this.#ports.modules) {
      if (entry.record.value.maintenance !== null) this.#follow(name, entry);
    }
  }

  status({ record }: Entry): MaintenanceStatus | null {
    const { maintenance } = record.value;
    if (maintenance === null) return null;
    const { reason, leftMs } = this.#at(maintenance);
    return { reason, leftMs, untilWallMs: Date.now() + leftMs };
  }

  /** Returns why nothing follows from the checks of a module; empty without maintenance. */
  why({ record }: Entry): readonly string[] {
    const { maintenance } = record.value;
    return maintenance === null ? [] : [this.#text(maintenance)];
  }

  #at(maintenance: Maintenance): Maintenance {
    return maintenanceAt(maintenance, { boot: this.#boot, nowMs: this.#ports.nowMs() });
  }

  #text(maintenance: Maintenance): string {
    const { reason, leftMs } = this.#at(maintenance);
    const why = reason === '' ? '' : ` (${reason})`;
    return `maintenance until ${minute(Date.now() + leftMs)}${why}: the checks lead to no action`;
  }

  #follow(name: string, entry: Entry): void {
    clearTimeout(this.#timers.get(name));
    this.#timers.delete(name);
    const { maintenance } = entry.record.value;
    if (this.#ports.modules.get(name) !== entry || maintenance === null) return;
    const { leftMs } = this.#at(maintenance);
    if (leftMs === 0) {
      void this.#end(name, entry, 'its time is over');
      return;
    }
    const text = `${name}: ${this.#text(maintenance)}; \`holdfast maintenance off ${name}\` ends it`;
    this.#ports.alerts.set(alertId('maintenance', { module: name }), true, 'warning', text);
    const again = (): void => {
      const now = entry.record.value.maintenance;
      const isInstalled = this.#ports.modules.get(name) === entry;
      // Written without waiting: the timer must not depend on the disk.
      if (now !== null && isInstalled) void entry.record.change({ maintenance: this.#at(now) });
      this.#follow(name, entry);
    };
    this.#timers.set(name, setTimeout(again, Math.min(leftMs, maintenanceStoreMs)).unref());
  }

  async #end(name: string, entry: Entry, why: string): Promise<void> {
    clearTimeout(this.#timers.get(name));
    this.#timers.delete(name);
    this.#ports.record(
      name,
      'check',
      `maintenance has ended, because ${why}: the checks act again`,
    );
    const stored = entry.record.change({ maintenance: null });
    entry.hosted?.maintain(false);
    await stored;
    // Until then, a new agent would continue the maintenance.
    if (entry.record.value.maintenance === null)
      this.#ports.alerts.set(alertId('maintenance', { module: name }), false, 'warning', '');
  }
}

/** Returns the local time as `2026-03-04 05:06`. */
function minute(wallMs: number): string {
  const at = new Date(wallMs);
  const two = (value: number): string => String(value).padStart(2, '0');
  const date = `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())}`;
  return `${date} ${two(at.getHours())}:${two(at.getMinutes())}`;
}
