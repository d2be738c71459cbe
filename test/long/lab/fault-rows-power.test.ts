/** Tests the rows of the fault table about whole servers (rows/power.ts). */
import { powerRows } from '../../support/lab/rows/power.ts';
import { rowsOf } from '../../support/lab/rows/suite.ts';

rowsOf('servers of a mirror', powerRows);
