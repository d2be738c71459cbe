/** Resets the connections of clients while packets from the virtual IPs of a module can still leave. */
import { virtualAddrsOf } from '../../config/conflicts.ts';
import type { ModuleConfig } from '../../config/model.ts';
import type { Link } from '../../native/link.ts';
import { within } from '../../system/time-limit.ts';
import { messageOf } from '../../errors.ts';

export interface ResetPorts {
  readonly link: Pick<Link, 'connections'>;
  readonly record: (text: string, data: Readonly<Record<string, unknown>>) => void;
}

/** Returns the addresses whose clients are told that their connections are gone. */
export function resetAddrsOf(config: ModuleConfig): readonly string[] {
  return config.vip?.tcpreset === true ? virtualAddrsOf(config) : [];
}

/** Resolves with the connections that each address had, or with no lists if they are unknown. Never rejects. */
export async function resetClients(
  addrs: readonly string[],
  { link, record }: ResetPorts,
): Promise<readonly Uint8Array[]> {
  if (addrs.length === 0) return [];
  try {
    const { lists, reset: count } = await link.connections(addrs, true);
    const what = count === 1 ? 'connection of a client was' : 'connections of clients were';
    if (count > 0) record(`${count} ${what} reset`, { count });
    return lists;
  } catch (error) {
    const reason = messageOf(error);
    record(`the connections of clients were not reset: ${reason}`, {});
    return [];
  }
}

/** Waits for `work`, but no longer than `ms`. It may be queued behind calls that wait for a disk. */
export async function atMost(ms: number, work: Promise<unknown>): Promise<void> {
  await within(ms, work, () => null);
}
