/** The contract of the presets. */
import { contract } from '../../support/lab/contract/contract.ts';
import { presetRows } from '../../support/lab/contract/rows.ts';

contract('preset', presetRows);
