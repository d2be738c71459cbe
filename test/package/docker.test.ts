/** The preset for Docker on Debian 12. */
import { testDocker } from './docker-steps.ts';

testDocker('bookworm');
