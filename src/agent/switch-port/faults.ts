/** What a module learns about its switch ports. */
import type { ModuleConfig } from '../../config/model.ts';
import type { PortVerdict } from '../../core/network/switch-port.ts';
import { HoldfastError } from '../../errors.ts';
import type { WatchedDevice } from '../../machine/interfaces.ts';

export interface PortFault {
  readonly device: string;
  readonly verdict: Exclude<PortVerdict, 'ok'>;
  /** The servers that clients still reach, if this port is dead. */
  readonly better: readonly number[];
  /** The servers that do not answer on this device at present. */
  readonly apart: readonly number[];
  /** True if heartbeats still arrive on this device. */
  readonly receives: boolean;
}

/** The switch ports of one module. */
export interface PortWatch {
  faults(): readonly PortFault[];
  end(): void;
}

/** `devices` has one for each `<interface>`. */
export type WatchPorts = (
  config: ModuleConfig,
  devices: readonly WatchedDevice[],
  changed: () => void,
) => PortWatch;

/** Returns the gravest of a module's faults as an error, or null if it has none. */
export function portError(module: string, faults: readonly PortFault[]): HoldfastError | null {
  const codes = {
    dead: 'HF-AGENT-120',
    partition: 'HF-AGENT-121',
    suspect: 'HF-AGENT-122',
  } as const;
  for (const [verdict, code] of Object.entries(codes)) {
    const names = new Set(faults.filter((one) => one.verdict === verdict).map((one) => one.device));
    if (names.size > 0) return new HoldfastError(code, { module, devices: [...names].join(', ') });
  }
  return null;
}
