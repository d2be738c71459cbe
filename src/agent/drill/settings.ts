/** Tells which modules can be rehearsed, and how. */
import { hostSystemd, whyNoSystemd } from '../../checkers/systemctl.ts';
import { drillDefaults } from '../../config/drill.ts';
import type { DrillConfig, ModuleConfig } from '../../config/model.ts';
import { listedUnits } from '../../checkers/listed-units.ts';

/** Returns true for a mirror whose application consists of systemd units. */
export const runsUnits = (config: ModuleConfig): boolean =>
  config.service.mode === 'mirror' &&
  listedUnits(config).length > 0 &&
  whyNoSystemd(hostSystemd) === null;

/** A mirror of units is fit without saying so. */
export const drillOf = (config: ModuleConfig): DrillConfig | undefined =>
  config.drill ?? (runsUnits(config) ? drillDefaults : undefined);
