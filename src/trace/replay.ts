/** Finds out what the packet filter decides, by running its shadow (native/filter/shadow.cc). */
import { filterObjectPath, loadFilterAddon } from '../native/filter.ts';
import { reasonNames } from '../native/filter-abi.ts';
import { macAt } from './packet.ts';

export interface Decision {
  /** @see TracedFlow.decisions */
  readonly reason: string;
  readonly forwardedTo: string | null;
}

export type Decide = (frame: Buffer) => Decision;

export function openReplay(device: string, pinDir: string): Decide {
  const { NativeFilter } = loadFilterAddon();
  const shadow = new NativeFilter({
    device,
    pinDir,
    hook: 'shadow',
    objectPath: filterObjectPath(),
  });
  let counters = shadow.counters();
  return (frame) => {
    try {
      const { packet } = shadow.testRun('tc', frame, 1);
      const before = counters;
      counters = shadow.counters();
      const reason = reasonNames.find((_, at) => counters[at] !== before[at]) ?? 'unfiltered';
      const isForwarded = reason.startsWith('forwarded_');
      return { reason, forwardedTo: isForwarded ? macAt(Buffer.from(packet), 0) : null };
    } catch {
      // The kernel refuses a test run with some malformed frames.
      return { reason: 'unknown', forwardedTo: null };
    }
  };
}
