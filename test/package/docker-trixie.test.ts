/** The preset for Docker on Debian 13. */
import { testDocker } from './docker-steps.ts';

testDocker('trixie');
