/** What the presets find out from the databases of Debian 13. */
import { databaseSubjects } from '../support/presets/databases.ts';
import { findings } from '../support/presets/findings.ts';
import { TrixieHost } from './trixie-host.ts';

findings(databaseSubjects(13), TrixieHost);
