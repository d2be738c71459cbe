/** The preset for Docker on Debian 13, with the images in containerd. */
import { testDocker } from './docker-steps.ts';

testDocker('trixie', true);
