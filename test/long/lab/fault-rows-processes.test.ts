/** Tests the rows of the fault table about processes (rows/processes.ts). */
import { rowsOf } from '../../support/lab/rows/suite.ts';
import { processRows } from '../../support/lab/rows/processes.ts';

rowsOf('processes of a mirror', processRows);
