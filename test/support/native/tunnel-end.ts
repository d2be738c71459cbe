/** Acts as one agent after another of a server in tunnel-site.ts, and echoes TCP and UDP. */
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import { FarmDevice, ownedBy } from '../../../src/agent/network/device.ts';
import { Tunnel } from '../../../src/agent/network/tunnel.ts';
import type { ClusterConfig } from '../../../src/config/model.ts';
import { bucketCount, loadFilterAddon, openFilter } from '../../../src/native/filter.ts';
import { openLink } from '../../../src/native/link.ts';
import { echoPort, type EndOrder, ends, vips } from './tunnel-site.ts';

const me = Number(process.argv[2]);
let isAlone = false;
const lanOf = (family: 4 | 6) => ({
  name: `ipv${family}`,
  nodes: ends
    .map((end, node) => ({ node, addr: end[family], laddr: end[family] }))
    .filter(({ node }) => node === me || !isAlone),
});
const cluster = () => ({ port: 4800, lans: [lanOf(4), lanOf(6)] }) as unknown as ClusterConfig;
const shared = { me, hashKey: new Uint8Array(16), link: openLink() };
let agent: { readonly card: FarmDevice; readonly tunnel: Tunnel } | null = null;

function start({ underlay = 4, owner = 1 }: EndOrder): void {
  const place = { device: 'eth0', pinDir: `/sys/fs/bpf/end${me}` };
  loadFilterAddon().setGro(place.device, true);
  // One end has the hooks of Linux 6.1.
  const filter = openFilter({ ...place, hook: 'tc', tcx: me === 0 });
  filter.renewLease(0, 3_600_000);
  const card = new FarmDevice({ ...shared, ...place, openFilter: () => filter }, true);
  const tunnel = new Tunnel({ ...shared, cluster, devices: () => [card] });
  const tunnelLans = [`ipv${underlay}`];
  const vip = { mode: 'vmac_directed', farmMac: null, arpGroup: 0, tunnelLans } as const;
  const rule = { vips: [0, 1], portLow: 1, portHigh: 1023, hash: 'on_port', group: 0 } as const;
  card.setPart('web', {
    vips: [vips[4], vips[6]].map((addr) => ({ ...vip, addr })),
    rules: (['tcp', 'udp'] as const).map((proto) => ({ ...rule, proto })),
    tables: [{ ...ownedBy(owner), ...(owner !== me && { flags: new Uint8Array(bucketCount) }) }],
    leaseSlot: 0,
  });
  tunnel.update();
  card.release();
  if (agent === null && me === 1) serve();
  agent = { card, tunnel };
}

function serve(): void {
  createServer((socket) => socket.on('error', () => undefined).pipe(socket)).listen(echoPort, '::');
  for (const addr of [vips[4], vips[6]]) {
    const socket = createSocket(addr.includes(':') ? 'udp6' : 'udp4').bind(echoPort, addr);
    socket.on('message', (message, from) => socket.send(message, from.port, from.address));
  }
}

process.on('message', (order: EndOrder) => {
  isAlone = order.isAlone ?? false;
  if (order.verb === 'start') start(order);
  if (order.verb === 'stop') agent?.card.removePart('web');
  const mended = agent?.tunnel.update();
  const answer = { mended, failure: agent?.tunnel.failure, key: agent?.tunnel.key };
  // By then, the sockets are bound.
  setImmediate(() => process.send?.(answer));
});
process.on('disconnect', () => process.exit());
