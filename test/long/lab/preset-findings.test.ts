/** What the presets find out from the applications of Debian 12. */
import { findings } from '../../support/presets/findings.ts';
import { serviceSubjects } from '../../support/presets/services.ts';
import { webSubjects } from '../../support/presets/web-servers.ts';

findings({ ...serviceSubjects(12), ...webSubjects });
