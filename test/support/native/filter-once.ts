/**
 * Attaches a filter that owns all buckets, and then ends without detaching it, like a killed agent.
 */
import { openFilter } from '../../../src/native/filter.ts';
import type { Hook } from '../../../src/native/filter.ts';
import { config, device, pinDir } from './filter-pair.ts';

const filter = openFilter({ device, pinDir, hook: process.argv[2] as Hook });
filter.commit(config(1));
process.kill(process.pid, 'SIGKILL');
