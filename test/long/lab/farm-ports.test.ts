/** Tests ports without an ordinary listener: those of containers, and those of passive FTP. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import type { Host } from '../../../src/lab/host.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import {
  assertSingle,
  assertUnharmed,
  everybody,
  Farm,
  modes,
  onAll,
  skip,
  stopAll,
  waysOf,
} from '../../support/lab/support.ts';

const absent = skip || (!existsSync('/usr/sbin/vsftpd') && 'needs vsftpd (apt install vsftpd)');

/** Publishes a container on the ports of `sticky`, whose listeners act as docker-proxy's would. */
const container = (name: string): string => `
  ip netns add box
  ip link add box0 up type veth peer name eth0 netns box
  ip addr add 172.17.0.1/24 dev box0; ip addr add fd17::1/64 dev box0 nodad
  ip netns exec box sh -ec 'ip link set eth0 up
    ip addr add 172.17.0.2/24 dev eth0; ip addr add fd17::2/64 dev eth0 nodad
    ip route add default via 172.17.0.1; ip route add default via fd17::1'
  sysctl -q net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
  nft 'table inet box { chain published { type nat hook prerouting priority -100
    tcp dport { 181, 281 } dnat ip to 172.17.0.2:80
    tcp dport { 181, 281 } dnat ip6 to [fd17::2]:80
    udp dport { 154, 254 } dnat ip to 172.17.0.2:53
    udp dport { 154, 254 } dnat ip6 to [fd17::2]:53; }; }'
  setsid ip netns exec box ${toolPath()} serve name=box-${name} tcp=80 udp=53 >/dev/null 2>&1 &`;

const ftpServer = (name: string): string => `
  mkdir -pm 755 /srv/ftp /run/empty; echo ${name} >/srv/ftp/name; chmod 644 /srv/ftp/name
  printf '%s\\n' listen=NO listen_ipv6=YES anonymous_enable=YES secure_chroot_dir=/run/empty \\
    connect_from_port_20=YES >/run/vsftpd.conf
  setsid vsftpd /run/vsftpd.conf >/dev/null 2>&1 &`;

/** Logs in at each address. For each line of input, it downloads a file in both ways of FTP. */
const ftpClient = `
import ftplib, sys
sessions = [ftplib.FTP(addr, 'anonymous', timeout=20) for addr in sys.argv[1:]]
for _ in sys.stdin:
    names = []
    for session in sessions:
        for passive in True, False:
            session.set_pasv(passive)
            session.retrlines('RETR name', names.append)
    print(*set(names), flush=True)`;

/** Listens on a port for system services at each address, and on another port at all addresses. */
const bystander = `
import os, socket, sys, time
family = lambda addr: socket.AF_INET6 if ':' in addr else socket.AF_INET
places = [(addr, 953) for addr in sys.argv[1:]] + [('0.0.0.0', 9100), ('::', 9100)]
sockets = [socket.create_server(place, family=family(place[0])) for place in places]
if os.fork() == 0:
    os.closerange(0, 3)
    time.sleep(600)`;

const withFtp = (xml: string): string =>
  xml
    .replace('<farm ', '$&dynamic_ports="on" ')
    .replaceAll(/<host name="s3".*/g, '')
    .replace('<group name="spread">', '$&<rule port="21" proto="tcp" filter="on_addr"/>');

for (const hook of ['tc', 'XDP']) {
  describe(`published and dynamic ports at ${hook}`, { skip: absent, timeout: 240_000 }, () => {
    let farm: Farm;
    let client: Host;
    let vips: string[];
    before(async () => {
      farm = await Farm.up({ lab: { hosts: 2, xdpPass: hook === 'XDP' }, edit: withFtp });
      client = farm.lab.clients[0] as Host;
      vips = waysOf().map(({ mode, family }) => farm.vip(mode, family));
      await onAll(farm.lab.hosts, (host) =>
        host.exec(['sh', '-ec', container(host.name) + ftpServer(host.name)]),
      );
    });
    after(async () => farm?.down());

    const drain = (name: string, on: boolean) =>
      onAll(modes, (mode) => farm.cluster.client(farm.host(name)).drain(mode, name, on));
    const load = (kind: 'keep' | 'tcp' | 'udp', first: number) =>
      onAll(waysOf(), (way) =>
        farm.load(kind, { ...way, service: 'sticky' }, { count: 30, first }),
      );

    async function assertServed(loads: readonly LoadGenerator[], mayMove: boolean): Promise<void> {
      await onAll(loads, async (one) => {
        // This outlasts the first search for buckets that need not be held.
        for (let round = 0; round < 4; round++) await everybody(one);
        const stats = await one.stats();
        assertUnharmed(stats);
        assert.deepEqual(Object.keys(stats.servers).toSorted(), ['box-s1', 'box-s2']);
        if (!mayMove) assert.equal(stats.moves, 0, JSON.stringify(stats));
      });
    }

    test('other services stay closed', async () => {
      await onAll(farm.lab.hosts, (host) => host.exec(['python3', '-c', bystander, ...vips]));
      const connect = async (place: string) =>
        (
          await client.exec(['timeout', '3', 'bash', '-c', `: </dev/tcp/${place}`], {
            check: false,
          })
        ).code;
      assert.equal(await connect(`${farm.host('s1').address()}/9100`), 0);
      const places = vips.flatMap((vip) => [`${vip}/953`, `${vip}/9100`]);
      assert.deepEqual(
        await onAll(places, connect),
        places.map(() => 124),
      );
    });

    test('an FTP session keeps downloading from its drained server', async (t) => {
      await drain('s2', true);
      const { child } = await client.spawn(['python3', '-c', ftpClient, ...vips]);
      assert.ok(child.stdout);
      child.stderr?.on('data', (text) => t.diagnostic(String(text)));
      const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
      const download = async () => {
        child.stdin?.write('\n');
        assert.equal((await lines.next()).value, 's1');
      };
      await download();
      await drain('s2', false);
      await farm.owned('spread', { s1: 2048, s2: 2048 });
      const drained = drain('s1', true);
      await farm.owned('spread', { s1: 0, s2: 4096 });
      await download();
      child.stdin?.end();
      for (const status of await drained) assert.equal(status.drain?.outcome, 'drained');
      await drain('s1', false);
    });

    test('connections to a container survive a drain and a return', async () => {
      await farm.owned('sticky', { s1: 2048, s2: 2048 });
      const sniffer = await farm.lab.sniff();
      const kept = await load('keep', 0);
      // The same clients also open new connections, in buckets that their former server holds.
      const fresh = await load('tcp', 0);
      await assertServed([...kept, ...fresh], false);
      const drained = drain('s1', true);
      await farm.owned('sticky', { s1: 0, s2: 4096 });
      await Promise.all([assertServed(kept, false), assertServed(fresh, true)]);
      await stopAll(kept);
      for (const status of await drained) assert.equal(status.drain?.outcome, 'drained');

      const later = [...(await load('keep', 0)), ...(await load('udp', 0))];
      await onAll(later, everybody);
      await drain('s1', false);
      await farm.owned('sticky', { s1: 2048, s2: 2048 });
      await assertServed(fresh, true);
      await onAll(later, everybody);
      for (const stats of await stopAll(later)) {
        assertUnharmed(stats);
        assert.deepEqual(Object.keys(stats.servers), ['box-s2']);
      }
      await stopAll(fresh);
      assertSingle(await sniffer.mark());
    });
  });
}
