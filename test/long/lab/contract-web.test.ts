/** The contract of the presets for web servers, with second instances. */
import { contract } from '../../support/lab/contract/contract.ts';
import { webRows } from '../../support/lab/contract/web-rows.ts';

contract('preset', webRows);
