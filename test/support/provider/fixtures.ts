/** Two servers, and a float whose addresses a provider moves. */
import type { CloudOptions } from '../../../src/provider/mover.ts';
import type { Machine } from './stand-in.ts';

export const s1: Machine = { name: 's1', addrs: ['10.0.0.1'], mac: '02:00:00:00:00:01' };
export const s2: Machine = { name: 's2', addrs: ['fd00:2::1'], mac: '02:00:00:00:00:02' };
export const vips = ['192.0.2.1', '2001:db8::1'] as const;

export function optionsOf(
  { addrs: own, mac }: Machine,
  addrs: readonly string[] = vips,
): CloudOptions {
  return {
    id: undefined,
    targets: () => addrs.map((addr) => ({ addr, device: 'eth0', mac, own })),
  };
}

export const floatXml = (provider: string, addrs: readonly string[] = vips): string => `<safe>
  <service mode="farm" boot="on">
    <float/>
    ${provider}
    <vip><interface_list><interface arrival="provider"><real_interface>
      ${addrs.map((addr) => `<virtual_addr addr="${addr}"/>`).join('')}
    </real_interface></interface></interface_list></vip>
  </service>
</safe>`;
