/** Tests the engine with TSan. The runner adds the native suites of this variant. */
import { describeEngineWith } from './sanitized.ts';

describeEngineWith('tsan');
