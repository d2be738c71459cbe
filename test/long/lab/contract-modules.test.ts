/** The contract of the ready-made modules. */
import { contract } from '../../support/lab/contract/contract.ts';
import { moduleRows } from '../../support/lab/contract/rows.ts';

contract('module', moduleRows);
