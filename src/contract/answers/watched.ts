/** A service that a new module watches. */
import type { ModuleStatus } from '../agent.ts';

/** A running service with the module that watches it. */
export interface WatchedService {
  readonly unit: string;
  readonly module: string;
  /** False if a module watched it already. */
  readonly changed: boolean;
  /** What is checked besides the unit, such as "port 80 (http)". */
  readonly checks: readonly string[];
  readonly status: ModuleStatus | null;
}
