/**
 * How long the maintenance of a module lasts. Only time during which the server runs counts, measured with a clock
 * that cannot be set. A jump of the wall clock therefore neither ends maintenance early nor prolongs it.
 */

export interface Maintenance {
  /** As entered by the operator; empty if there is none. */
  readonly reason: string;
  /** The time that was left at `atMs`. */
  readonly leftMs: number;
  /** Time since the boot that `boot` identifies. */
  readonly atMs: number;
  readonly boot: string;
}

/** How often the time that is left is stored. */
export const maintenanceStoreMs = 60_000;
export const maintenancePresetMs = 3600_000;
export const maintenanceMaxMs = 7 * 24 * 3600_000;

/** Returns maintenance with the time that is left now; 0 if it is over. */
export function maintenanceAt(
  former: Maintenance,
  { boot, nowMs }: { readonly boot: string; readonly nowMs: number },
): Maintenance {
  // The time before a reboot may not have been stored completely. A part of the time since then is counted in any case,
  // so that a server that keeps rebooting is not in maintenance for ever.
  const passed = boot === former.boot ? nowMs - former.atMs : Math.min(nowMs, maintenanceStoreMs);
  const leftMs = Math.max(0, Math.min(former.leftMs, maintenanceMaxMs) - Math.max(0, passed));
  return { reason: former.reason, leftMs, atMs: nowMs, boot };
}
