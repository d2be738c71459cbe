/** The contract of the presets, for databases with two instances. */
import { contract } from '../../support/lab/contract/contract.ts';
import { databaseRows } from '../../support/lab/contract/database-rows.ts';

contract('preset', databaseRows);
