/** Tests the engine with ASan and UBSan. The runner adds the native suites of this variant, and the fuzzers. */
import { describeEngineWith } from './sanitized.ts';

describeEngineWith('asan');
