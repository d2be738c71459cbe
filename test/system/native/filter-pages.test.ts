/** Tests the programs at tc with frames of which only the beginning is directly readable. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, describe, test } from 'node:test';
import { until } from '../../../src/lab/tool.ts';
import { loadFilterAddon, openFilter } from '../../../src/native/filter.ts';
import {
  type Bytes,
  ether,
  extension6,
  flag,
  ip4,
  ip6,
  tcp,
  udp,
} from '../../support/native/filter-packets.ts';
import {
  config,
  device,
  far,
  farmMac,
  near,
  pinDir,
  shell,
  tcpPort,
  udpPort,
} from '../../support/native/filter-pair.ts';
import { clientMac } from '../../support/native/filter-world.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const splits = 100;

/**
 * Sends a frame once for each split after its Ethernet header. With PACKET_VNET_HDR, the sender of
 * a frame that exceeds a page says how much of it goes into the head.
 */
const sender = `
import errno, socket, struct, sys
frame = sys.stdin.buffer.read()
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
link.setsockopt(263, 15, 1)
link.bind((sys.argv[1], 0))
for head in range(14, 14 + ${splits}):
    try:
        link.send(struct.pack('BBHHHH', 0, 0, head, 0, 0, 0) + frame)
    except OSError as error:
        if error.errno != errno.ENOBUFS: raise
`;

type Ends = Readonly<Record<'src' | 'dst', string>>;

function framesOf(v4: Ends, v6: Ends): Readonly<Record<string, Bytes>> {
  const macs = { to: farmMac, from: clientMac };
  const data = new Uint8Array(5000);
  const segment = tcp({ sport: 4000, dport: tcpPort, flags: flag.ack }, data);
  const datagram = udp(4000, udpPort, data);
  return {
    'TCP over IPv4': ether(macs, 0x0800, ip4(v4, 6, segment)),
    'UDP over IPv4': ether(macs, 0x0800, ip4(v4, 17, datagram)),
    'IPv4 options': ether(macs, 0x0800, ip4({ ...v4, options: [1, 1, 1, 1] }, 6, segment)),
    'TCP over IPv6': ether(macs, 0x86dd, ip6(v6, 6, segment)),
    'UDP over IPv6': ether(macs, 0x86dd, ip6(v6, 17, datagram)),
    'an IPv6 extension': ether(macs, 0x86dd, ip6(v6, 60, extension6(6, 1, segment))),
  };
}

describe('wherever a frame is split', { skip }, () => {
  if (skip !== false) return;
  loadFilterAddon().sandbox();
  shell(`ip link add ${device} mtu 9000 type veth peer name c0 mtu 9000`);
  shell(`ip link set ${device} up; ip link set c0 up`);
  const filter = openFilter({ device, pinDir, hook: 'tc' });
  after(() => filter.detach());
  filter.commit(config(0));

  async function assertCounted(reason: string, from: string, v4: Ends, v6: Ends): Promise<void> {
    const count = () => filter.counters().reasons[reason] ?? 0;
    for (const [name, input] of Object.entries(framesOf(v4, v6))) {
      const before = count();
      execFileSync('python3', ['-c', sender, from], { input });
      await until(() => count() - before >= splits, 2000);
      assert.equal(count() - before, splits, `frames with ${name} are misjudged`);
    }
  }

  test('its bucket decides', () =>
    assertCounted(
      'dropped_foreign',
      'c0',
      { src: far.v4, dst: near.vip4 },
      { src: far.v6, dst: near.vip6 },
    ));

  test('it does not leave without a lease', () =>
    assertCounted(
      'egress_lease',
      device,
      { src: near.vip4, dst: far.v4 },
      { src: near.vip6, dst: far.v6 },
    ));
});
