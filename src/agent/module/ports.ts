/** The connections of a farm or light module (runner.ts) to its node and to its farm. */
import type { ModuleConfig, ReadyConfig } from '../../config/model.ts';
import type { Snapshot } from '../../core/farm/types.ts';
import type { Paths } from '../../system/paths.ts';
import type { CheckPorts } from '../app/checks.ts';
import type { EventRecord } from '../../contract/agent.ts';
import type { Farm } from '../farm/runner.ts';
import type { OpenAddresses } from '../light/addresses.ts';
import type { ReportReady } from '../app/health-gate.ts';

/** What a module needs from its node. */
export interface ModulePorts {
  readonly paths: Paths;
  readonly node: string;
  readonly nowMs: () => number;
  readonly leaseSlot: number;
  /** The number that holdfastd drew at its start. */
  readonly beatBoot: () => string;
  readonly record: (
    kind: EventRecord['kind'],
    text: string,
    data: Readonly<Record<string, unknown>>,
  ) => void;
  /** Opens the device and the farm of this configuration, without starting the farm. */
  readonly openFarm: (config: ModuleConfig, hooks: FarmHooks) => Farm;
  /** Removes the farm from its device, and the filter from a device without modules. */
  readonly closeFarm: (farm: Farm) => void;
  /** Tells a farm that is starting the state of all peers. */
  readonly replayPeers: (farm: Farm) => void;
  /** Creates the virtual IPs of a light module. */
  readonly openAddresses: OpenAddresses;
  readonly checks: CheckPorts;
  /** Monitors the application until `stop` of the returned object is called. */
  readonly watch: (
    ready: ReadyConfig,
    config: ModuleConfig,
    report: ReportReady,
  ) => { stop(): void };
  /** Ends the announcements of this module in the heartbeats. */
  readonly silence: () => void;
  readonly alert: (id: string, on: boolean, message: string) => void;
  /** Called when something that the status shows may have changed. */
  readonly changed: () => void;
}

/** What a farm reports to its module. */
export interface FarmHooks {
  readonly persist: (snapshot: Snapshot) => void;
  readonly changed: () => void;
}
