/**
 * Tests the rows of the fault table about disks and wall clocks (rows/disks.ts, rows/clocks.ts).
 */
import { clockRows, clockWorld } from '../../support/lab/rows/clocks.ts';
import { diskRows, diskWorld } from '../../support/lab/rows/disks.ts';
import { rowsOf } from '../../support/lab/rows/suite.ts';

rowsOf('disks and clocks of a mirror', [...clockRows, ...diskRows], {
  ...clockWorld,
  ...diskWorld,
});
