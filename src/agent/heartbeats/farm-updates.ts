/** Sorts what the heartbeats report about other nodes into the news for each farm. */
import type { FarmNews } from '../../core/farm/types.ts';
import { moduleKey } from '../network/fabric.ts';
import type { Farm } from '../farm/runner.ts';
import type { Heard } from './inquiries.ts';

/** What a batch of heartbeat events means for each farm. */
export type News = Map<Farm, FarmNews[]>;

export function addNews(news: News, farm: Farm, item: FarmNews): void {
  const list = news.get(farm);
  if (list === undefined) news.set(farm, [item]);
  else list.push(item);
}

/** Returns what the farm of one module learns from an event. */
export function newsFor(module: string, item: Heard): readonly FarmNews[] {
  const { node } = item;
  if (item.kind === 'peer') {
    const { reach, boot, hung, hears = false } = item;
    return [{ kind: 'peer', node, reach, boot, hung, hears }];
  }
  if (item.key !== moduleKey(module)) return [];
  const { flags, viewEpoch, viewMembers } = item;
  return [{ kind: 'summary', node, flags, viewEpoch, viewMembers }];
}
