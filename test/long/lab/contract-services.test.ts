/** The contract of the presets for mail, files, messages and containers, in other layouts than Debian's. */
import { contract } from '../../support/lab/contract/contract.ts';
import { serviceRows } from '../../support/lab/contract/service-rows.ts';

contract('preset', serviceRows);
