/** The connections of a farm or light module (runner.ts) to its node and to its farm. */
import type { ModuleConfig } from '../../config/model.ts';
import type { Alert } from '../../contract/agent.ts';
import type { Snapshot } from '../../core/farm/types.ts';
import type { CheckPorts } from '../app/checks.ts';
import type { ScriptPorts } from '../app/scripts.ts';
import type { Farm } from '../farm/runner.ts';
import type { OpenAddresses } from '../light/addresses.ts';

/** What a module needs from its node. */
export interface ModulePorts extends ScriptPorts {
  readonly nowMs: () => number;
  readonly leaseSlot: number;
  /** The number that holdfastd drew at its start. */
  readonly beatBoot: () => string;
  /** Opens the device and the farm of this configuration, without starting the farm. */
  readonly openFarm: (config: ModuleConfig, hooks: FarmHooks) => Farm;
  /** Removes the farm from its device, and the filter from a device without modules. */
  readonly closeFarm: (farm: Farm) => void;
  /** Tells a farm that is starting the state of all peers. */
  readonly replayPeers: (farm: Farm) => void;
  /** Creates the virtual IPs of a light module. */
  readonly openAddresses: OpenAddresses;
  /** Resolves when the notify script of floating addresses has been told everything; undefined if it was never needed. */
  readonly notified?: () => Promise<void> | undefined;
  readonly checks: CheckPorts;
  /** Ends the announcements of this module in the heartbeats. */
  readonly silence: () => void;
  readonly alert: (id: string, on: boolean, severity: Alert['severity'], message: string) => void;
  /** Called when something that the status shows may have changed. */
  readonly changed: () => void;
}

/** What a farm reports to its module. */
export interface FarmHooks {
  readonly persist: (snapshot: Snapshot) => void;
  readonly changed: () => void;
}
