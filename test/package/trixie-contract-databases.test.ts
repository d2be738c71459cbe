/** The contract of the presets, for the databases of Debian 13. */
import { contract } from '../support/lab/contract/contract.ts';
import { databaseRows, secondStore } from '../support/lab/contract/database-rows.ts';
import { TrixieHost } from './trixie-host.ts';

contract('preset', { ...databaseRows, 'redis-second': secondStore('valkey') }, TrixieHost);
