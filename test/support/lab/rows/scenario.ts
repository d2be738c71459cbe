/** A particular way to inject a row of the fault table into a mirror. */
import type { World } from './world.ts';

export interface Scenario {
  /** The row in the table. */
  readonly row: number;
  /** How the fault is injected, which distinguishes it from the others of its row. */
  readonly title: string;
  /** The expected result, as shown in the table. */
  readonly expected: string;
  /** Whether the fault is injected only in long runs (`npm run bench -- faults`). */
  readonly isLong?: true;
  /** A known problem in this case. The test is skipped until it has been solved. */
  readonly open?: string;
  /** Injects the fault and waits for the expected result. World.undo or Lab.heal end the fault. */
  readonly act: (world: World) => Promise<void>;
}

/** Returns the name of the test, which also identifies the fault in docs/reference/faults.json. */
export const nameOf = ({ row, title }: Scenario): string => `row ${row}: ${title}`;
