/** Measures the processor time of a packet that goes through the tunnel, and of one that stays. */
import { loadFilterAddon } from '../../src/native/filter.ts';
import { serverMac, TunnelSite } from '../../test/support/native/tunnel-site.ts';
import type { Run } from '../suite/bench.ts';
import type { Table } from '../suite/form.ts';
import { medianOf } from '../suite/statistics.ts';
import { frameOf } from './frames.ts';
import { makeSender } from './rig.ts';

/** A batch loses packets once it is interrupted, and is then repeated, so it must be short. */
const packets = 1024;

export async function forwardingCost(run: Run): Promise<Table> {
  const site = new TunnelSite();
  run.atEnd(async () => site.close());
  let owner: 0 | 1 = 0;
  // The packets end at a closed port of their owner, which must not spend time on an answer.
  for (const n of [0, 1] as const)
    site.shell(
      n,
      'ip route add unreachable 10.64.0.0/10; sysctl net.ipv4.conf.eth0.rp_filter=0 net.ipv4.conf.all.rp_filter=0',
    );
  const send = makeSender(loadFilterAddon(), 'to0', () => site.counter(owner, 'UdpNoPorts'));
  const nsAt = async (server: 0 | 1, frame: Uint8Array): Promise<number> => {
    owner = server;
    await site.start({ owner });
    return send(frame, packets);
  };
  // A veth would skip the checksums of the tunnel.
  site.endOffloads();
  const rows = [];
  for (const bytes of [60, 1464]) {
    const frame = frameOf(serverMac, 'udp', bytes);
    const pairs = [];
    for (let round = 0; round < (run.isQuick ? 3 : 31); round++)
      pairs.push({ own: await nsAt(0, frame), forwarded: await nsAt(1, frame) });
    const series = [
      pairs.map(({ own }) => own),
      pairs.map(({ forwarded }) => forwarded),
      pairs.map(({ own, forwarded }) => forwarded - own),
    ];
    rows.push({ name: `${bytes} bytes`, cells: series.map(medianOf) });
  }
  return {
    title: 'a packet up to the UDP layer of its owner, for both servers and the router, ns',
    columns: ['own', 'forwarded', 'added'].map((name) => ({ name, digits: 0 })),
    rows,
  };
}
