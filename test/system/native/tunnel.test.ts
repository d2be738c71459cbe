/** Tests what the tunnel between two subnets carries, what it refuses, and how it is kept. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { after, describe, test } from 'node:test';
import { encapsulate, type TunnelKey } from '../../../src/native/tunnel.ts';
import { ip4, udp } from '../../support/native/filter-packets.ts';
import { shell } from '../../support/native/filter-pair.ts';
import { echoPort, ends, router, TunnelSite, vips } from '../../support/native/tunnel-site.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const families = [4, 6] as const;
const device = 'holdfast-v4801';

/** Returns whether a datagram is echoed. One that must not be gets less time. */
async function echoes(family: 4 | 6, bytes = 1, limitMs = 10_000): Promise<boolean> {
  const socket = createSocket(`udp${family}`);
  socket.send(Buffer.alloc(bytes), echoPort, vips[family]);
  const answer = once(socket, 'message', { signal: AbortSignal.timeout(limitMs) });
  return answer.then(Boolean, () => false).finally(() => socket.close());
}

describe('the tunnel of a farm', { skip, timeout: 120_000 }, () => {
  if (skip !== false) return;
  const site = new TunnelSite();
  after(() => site.close());
  site.shell(1, 'ip link add overlay up type vxlan id 1 dstport 4789');
  site.shell(1, 'ip link add flannel up type vxlan external dstport 8472');

  /** Sends a datagram for `dst` into the tunnel of server 1, and returns whether it got there. */
  function gets(key: TunnelKey, dst: string, from: 'member' | 'stranger', to: string): boolean {
    const closedPort = 9;
    const packet = encapsulate(key, 0x0800, ip4({ src: router[4], dst }, 17, udp(9, closedPort)));
    const send = `bash -c "echo ${packet.toString('base64')} | base64 -d >/dev/udp/${to}/4801"`;
    const before = site.counter(1, 'UdpNoPorts');
    if (from === 'member') site.shell(0, send);
    else shell(send);
    return site.counter(1, 'UdpNoPorts') > before;
  }

  for (const offloads of ['with', 'without']) {
    test(`${offloads} offloads, uploads arrive whole, in segments that fit`, async () => {
      if (offloads === 'without') site.endOffloads();
      const data = randomBytes(1 << 20);
      for (const underlay of families) {
        await site.start({ underlay });
        for (const family of families) {
          const socket = connect(echoPort, vips[family]).unref();
          await once(socket, 'connect');
          // The headers of the tunnel, of IP, and of TCP with timestamps.
          const mss = 1500 - (underlay === 4 ? 50 : 70) - (family === 4 ? 20 : 40) - 32;
          assert.match(shell(`ss -ti sport = :${socket.localPort}`), new RegExp(` mss:${mss} `));
          assert.ok(data.equals(await buffer(socket.end(data))));
        }
      }
      assert.equal(site.counter(0, 'IpFragOKs') + site.counter(1, 'TcpInCsumErrors'), 0);
    });
  }

  test('a datagram that is too large is fragmented over IPv4, and lost over IPv6', async () => {
    await site.start({ underlay: 4 });
    for (const family of families)
      for (const bytes of [1452, 5000]) assert.ok(await echoes(family, bytes));
    await site.start({ underlay: 6 });
    assert.ok(await echoes(4, 1402));
    assert.equal(await echoes(4, 1403, 300), false);
  });

  test('it admits only members, with the key, and only to the virtual IPs', async () => {
    for (const underlay of families) {
      const key = await site.start({ underlay });
      assert.ok(await echoes(4));
      const to = ends[1][underlay];
      const token = Uint8Array.of(2, 0, 0, 0, 0, 7);
      assert.ok(gets(key, vips[4], 'member', to));
      assert.ok(!gets(key, vips[4], 'stranger', to), 'a stranger got in');
      assert.ok(!gets({ ...key, vni: 1 }, vips[4], 'member', to), 'another VNI got in');
      assert.ok(!gets({ ...key, token }, vips[4], 'member', to), 'another token got in');
      assert.ok(!gets(key, ends[1][4], 'member', to), "the server's own address was reached");
    }
  });

  test("the owner's firewall sees forwarded packets as coming from its card", async () => {
    const key = await site.start();
    const rule = `iif eth0 ip saddr ${router[4]} drop`;
    site.shell(
      1,
      `nft 'table ip fw { chain in { type filter hook input priority 0; ${rule}; }; }'`,
    );
    assert.ok(!gets(key, vips[4], 'member', ends[1][4]));
    site.shell(1, 'nft delete table ip fw');
  });

  test('servers that take each other for the owner forward a packet only once', async () => {
    await site.start();
    await site.order(1, { verb: 'start', owner: 0 });
    const before = site.counter(0, 'UdpInDatagrams');
    assert.equal(await echoes(4, 1, 100), false);
    assert.equal(site.counter(0, 'UdpInDatagrams'), before, 'it came back');
  });

  test('without its programs, it admits nothing', async () => {
    await site.start();
    assert.ok(await echoes(4));
    site.shell(1, `tc qdisc del dev ${device} clsact`);
    const broadcast = { vni: 1, token: new Uint8Array(6).fill(255) };
    assert.ok(!gets(broadcast, ends[1][4], 'stranger', ends[1][4]), 'a stranger got in');
  });

  test('new agents take it over without losing a packet', async () => {
    await site.start();
    const state = { isOver: false };
    const replaced = (async () => {
      for (let round = 0; round < 10; round++) await site.start();
    })().finally(() => (state.isOver = true));
    while (!state.isOver) assert.ok(await echoes(4));
    await replaced;
  });

  test('it follows the servers of the cluster', async () => {
    await site.start({ isAlone: true });
    for (const n of [0, 1] as const) await site.order(n, { verb: 'upkeep' });
    assert.ok(await echoes(4));
    await site.order(1, { verb: 'upkeep', isAlone: true });
    assert.equal(await echoes(4, 1, 100), false);
  });

  test('upkeep restores what others have removed', async () => {
    await site.start();
    for (const harm of [
      `ip link del ${device}`,
      `ip link set ${device} down`,
      `tc filter del dev ${device} egress`,
    ]) {
      for (const n of [0, 1] as const) {
        site.shell(n, harm);
        assert.equal((await site.order(n, { verb: 'upkeep' })).mended.length, 1, harm);
        assert.deepEqual((await site.order(n, { verb: 'upkeep' })).mended, []);
      }
      assert.ok(await echoes(6), harm);
    }
  });

  test('a stop removes it, and a port that is taken is named', async () => {
    await site.start();
    await site.order(0, { verb: 'stop' });
    assert.doesNotMatch(site.shell(0, 'ip link; ss -lun'), /4801/);
    site.shell(0, 'ip link add other up type vxlan id 1 dstport 4801');
    await assert.rejects(site.start(), /EADDRINUSE|uses its port/);
    site.shell(0, 'ip link del other');
    assert.equal((await site.order(0, { verb: 'upkeep' })).failure, null);
    assert.ok(await echoes(4));
  });
});
