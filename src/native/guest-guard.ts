/** The typed interface to native/filter/guest.h, which ties the network of a virtual machine to a lease. */
import { builtFile, loadAddon } from './load.ts';

export interface GuestGuard {
  /** Throws if the kernel refuses. The guard stays on the device when this process ends. */
  attach(device: string, isMacvtap: boolean): void;
  /** Returns whether frames pass at this moment. */
  isOpen(): boolean;
}

interface GuestAddon {
  readonly NativeGuestGuard: new (objectPath: string, pinDir: string, slot: number) => GuestGuard;
  pinLeases(pinDir: string): void;
}

/** Creates the map of the leases, which a server without a packet filter lacks. */
export const pinLeases = (pinDir: string): void =>
  (loadAddon('filter') as GuestAddon).pinLeases(pinDir);

export function loadGuestGuard(pinDir: string, leaseSlot: number): GuestGuard {
  const { NativeGuestGuard } = loadAddon('filter') as GuestAddon;
  return new NativeGuestGuard(builtFile('guest.bpf.o'), pinDir, leaseSlot);
}
