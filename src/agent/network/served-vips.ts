/** Finds in the tables of the packet filter which clients of a virtual IP this server answers. */
import { bucketFlag } from '../../native/filter.ts';
import type { DevicePart, PartVip } from './device.ts';

export interface ServedVip extends Pick<PartVip, 'addr' | 'farmMac'> {
  /** Reading its name is a call into the filter, so that is left to those who need it. */
  readonly device: { readonly name: string };
  /** Returns a bucket whose packets of this kind are answered here, or null if there is none. */
  bucketFor(proto: 'tcp' | 'udp' | 'icmp' | 'arp', port?: number): number | null;
}

export function servedVips(
  device: ServedVip['device'],
  { vips, rules, tables }: DevicePart,
): ServedVip[] {
  const ownIn = (group: number | undefined): number | null => {
    const bucket =
      tables[group ?? -1]?.flags.findIndex((flags) => (flags & bucketFlag.own) !== 0) ?? -1;
    return bucket < 0 ? null : bucket;
  };
  return vips.flatMap(({ addr, farmMac, arpGroup }, vip) => {
    const own = rules.filter((rule) => rule.vips.includes(vip));
    if (own.every(({ group }) => ownIn(group) === null)) return [];
    const home = arpGroup < 0 ? own[0]?.group : arpGroup;
    const bucketFor: ServedVip['bucketFor'] = (proto, port = 0) => {
      if (proto === 'arp') return arpGroup < 0 ? 0 : ownIn(arpGroup);
      const rule = own.find(
        (one) => one.proto === proto && port >= one.portLow && port <= one.portHigh,
      );
      return ownIn(rule?.group ?? (proto === 'icmp' ? home : undefined));
    };
    return { device, addr, farmMac, bucketFor };
  });
}
