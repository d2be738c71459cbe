/** What the presets find out from the databases of Debian 12. */
import { databaseSubjects } from '../../support/presets/databases.ts';
import { findings } from '../../support/presets/findings.ts';

findings(databaseSubjects(12));
