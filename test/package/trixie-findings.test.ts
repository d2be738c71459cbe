/** What the presets find out from the applications of Debian 13. */
import { findings } from '../support/presets/findings.ts';
import { serviceSubjects } from '../support/presets/services.ts';
import { TrixieHost } from './trixie-host.ts';

findings(serviceSubjects(13), TrixieHost);
