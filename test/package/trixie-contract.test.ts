/** The contract of the presets, with the applications of Debian 13. */
import { contract } from '../support/lab/contract/contract.ts';
import { presetRows } from '../support/lab/contract/rows.ts';
import { TrixieHost } from './trixie-host.ts';

const { nginx } = presetRows;

contract('preset', { nginx }, TrixieHost);
