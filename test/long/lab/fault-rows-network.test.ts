/**
 * Tests the rows of the fault table about networks and about the neighbour tables of other hosts
 * (rows/network.ts, rows/neighbours.ts).
 */
import { neighbourRows } from '../../support/lab/rows/neighbours.ts';
import { networkRows } from '../../support/lab/rows/network.ts';
import { rowsOf } from '../../support/lab/rows/suite.ts';

rowsOf('networks of a mirror', [...networkRows, ...neighbourRows]);
