/**
 * The verdict on addresses that do not arrive by ARP. s1 and s2 are in different subnets, and s2 has
 * only a /32 address with an on-link gateway.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { LabCluster } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { gatewayOf, LabRouting, routeTo } from '../../../src/lab/routing.ts';
import { addWitness } from '../../../src/lab/witness.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const nginx = `pid /run/nginx.pid; events {}
  http { access_log off; server { listen 8080; listen [::]:8080; return 200 $hostname; } }`;

type Kind = 'mirror' | 'float' | 'farm';

function configOf(kind: Kind, arrival: string, addr: string, more: string): string {
  const virtual = `<virtual_addr addr="${addr}"/>`;
  const [inner, rules] =
    kind === 'farm'
      ? [
          `<virtual_interface type="vmac_directed">${virtual}</virtual_interface>`,
          `<loadbalancing_list><group name="all">
          <rule port="8080" proto="tcp" filter="on_port"/></group></loadbalancing_list>`,
        ]
      : [`<real_interface>${virtual}</real_interface>`, ''];
  const own = {
    mirror: `<heart timing="vm"><heartbeat name="net2" ident="flow"/><heartbeat name="net1"/></heart>`,
    float: '<float preempt="on"><host name="s1" priority="101"/></float>',
    farm: '',
  }[kind];
  return `<safe><service mode="${kind === 'mirror' ? kind : 'farm'}" boot="auto">${own}${more}
    <ready kind="${kind === 'float' ? 'tcp' : 'http'}" port="8080" timeout="5s"/>
    <probe settle="${kind === 'mirror' ? 10 : 5}s"/>
    <vip><interface_list><interface arrival="${arrival}">${inner}</interface></interface_list>
    ${rules}</vip></service></safe>`;
}

describe('addresses that do not arrive by ARP', { skip, timeout: 900_000 }, () => {
  let lab: Lab;
  let cluster: LabCluster;
  let s1: Host;
  let s2: Host;
  let other: Host;
  const sh = async (host: Host, line: string): Promise<string> =>
    (await host.exec(['sh', '-c', `exec 2>&1; ${line}; true`], { timeoutMs: 120_000 })).stdout;
  const get = (url: string) => sh(lab.host('clients'), `curl --noproxy '*' -gsm2 ${url}`);
  async function untilSaid(ask: () => Promise<string>, wanted: RegExp): Promise<void> {
    let said = '';
    await eventually('it', async () => wanted.exec((said = await ask()))).catch(() => null);
    assert.match(said, wanted);
  }
  const verdict = (name: string, wanted: RegExp) =>
    untilSaid(() => sh(s1, `holdfast risk list ${name}`), wanted);

  before(async () => {
    lab = await Lab.up({ hosts: ['s1', 's2', 'other'], lans: 2, subnets: 2 });
    [s1, s2, other] = [lab.host('s1'), lab.host('s2'), lab.host('other')];
    await sh(
      s2,
      `ip -4 addr flush dev eth0; ip addr add ${s2.address()}/32 dev eth0
      ip route add default via ${gatewayOf(s2)} dev eth0 onlink`,
    );
    for (const host of lab.hosts) {
      host.writeFile('/run/nginx.conf', nginx);
      await host.exec(['nginx', '-e', '/run/nginx.log', '-c', '/run/nginx.conf']);
    }
    cluster = await LabCluster.start(lab, { heartbeatMs: 200, lostCount: 8, leaseMs: 1200 }, [
      's1',
      's2',
    ]);
    await addWitness(cluster, other);
  });
  after(() => lab?.down());

  async function start(
    t: TestContext,
    name: string,
    kind: Kind,
    arrival: string,
    addr: string,
    more = '',
  ) {
    s1.writeFile(`/run/${name}/conf/userconfig.xml`, configOf(kind, arrival, addr, more));
    // The test moves the route itself.
    if (arrival === 'provider') s1.writeFile(`/run/${name}/bin/move_clients`, '#!/bin/sh\n', 0o755);
    t.after(() => sh(s1, `holdfast stop ${name} -H '*'`).catch(() => null));
    const said = await sh(
      s1,
      `holdfast module install /run/${name} -m ${name} -H '*'; holdfast config ${name} -H '*'`,
    );
    assert.doesNotMatch(said, /error|HF-CONFIG-141/);
    await cluster.startModule(name, [s1]);
    await cluster.startModule(name, [s2]);
  }

  test('a mirror is protected only while the provider leads to its primary', async (t) => {
    const vip = lab.vip(1);
    await start(t, 'db', 'mirror', 'provider', vip);
    await untilSaid(() => sh(s1, 'holdfast prim db; holdfast why db'), /PRIM \(Ready/);
    await verdict('db', /is down[^]*the provider does not lead s2 to s1/);
    await sh(other, `ip addr add ${vip}/32 dev lo`);
    await routeTo(vip, other);
    await verdict('db', /is at risk[^]*HF-PATH-031/);
    await routeTo(vip, s1);
    await verdict('db', /is protected\n.*s1 answers GET \/ from s2/);

    const drill = sh(s1, 'holdfast drill --live --yes db; echo exit $?');
    for (const host of [s2, s1]) {
      const isAwaited = new RegExp(`has not yet been seen to lead to ${host.name}`);
      await untilSaid(async () => JSON.stringify(await cluster.client(host).status()), isAwaited);
      await routeTo(vip, host);
    }
    assert.match(await drill, /exit 0/);
    assert.match(await sh(s1, 'holdfast why db'), /until a path probe was answered/);
    await verdict('db', /is protected/);
    assert.match(
      await sh(s1, 'holdfast drill --live --yes db; echo exit $?'),
      /does not lead [^]*exit [1-9]/,
    );
  });

  test('a proxy must check every server, and lead to the holder', async (t) => {
    const addr = other.address();
    const proxy = async (...servers: readonly string[]): Promise<void> => {
      other.kill(/^haproxy|^nginx/);
      other.writeFile(
        '/run/haproxy.cfg',
        `listen app\n bind ${addr}:8080\n maxconn 100\n option httpchk\n${servers.join('\n')}\n`,
      );
      await untilSaid(
        () => sh(other, 'haproxy -D -n 100 -f /run/haproxy.cfg && echo runs'),
        /runs/,
      );
    };
    const server = (host: Host, port?: number): string =>
      ` server ${host.name} ${host.address()}:8080 ${port ? `check port ${port} inter 500` : ''}`;
    await proxy(server(s2));
    await start(t, 'ip', 'float', 'balancer', addr, '<balancer port="9010"/>');
    await verdict('ip', /is at risk[^]*the proxy brings nothing to s1/);
    assert.equal(await sh(s1, `ip addr show to ${addr}`), '');
    await proxy(server(s1, 9010));
    await verdict('ip', /is at risk\n *no balancer .* 9010 of s2\n.*\n *path probe: s1 accepts/);
    await proxy(server(s1, 9010), server(s2, 9010));
    await verdict('ip', /is protected/);
    await sh(
      s2,
      `nft 'table inet t { chain c { type filter hook input priority 0; tcp dport 9010 drop; }; }'`,
    );
    await verdict('ip', /is at risk[^]*firewall.* 9010/);
    await sh(s2, 'nft delete table inet t');
    await verdict('ip', /is protected/);
    assert.match(await sh(s1, 'holdfast drill --live --yes ip; echo exit $?'), /exit 0/);

    await proxy(server(s1, 9011), server(s2, 9011));
    await start(t, 'web', 'farm', 'balancer', addr, '<balancer port="9011" notice="0s"/>');
    await verdict('web', /is protected\n.*the proxy in front of s1/);
    await proxy();
    await verdict('web', /is down/);
  });

  test('a live drill of a farm finds a wrong port in the backend of its proxy', async (t) => {
    const addr = other.address();
    const proxy = async (portOfS2: number): Promise<void> => {
      other.kill(/^haproxy|^nginx/);
      other.writeFile(
        '/run/haproxy.cfg',
        `listen app\n bind ${addr}:8080\n mode http\n option httpchk\n option redispatch 1
        timeout connect 100\n default-server check port 9013 inter 1500 fall 3 rise 3
        server s1 ${s1.address()}:8080\n server s2 ${s2.address()}:${portOfS2}\n`,
      );
      await untilSaid(
        () => sh(other, 'haproxy -D -n 100 -f /run/haproxy.cfg && echo runs'),
        /runs/,
      );
    };
    const drill = () => sh(s1, 'holdfast drill --live --yes shop; echo exit $?');
    await start(t, 'shop', 'farm', 'balancer', addr, '<balancer port="9013" notice="6s"/>');
    await proxy(8080);
    await verdict('shop', /is protected/);
    assert.match(await drill(), /exit 0/);

    await proxy(8081);
    // Until it has passed some checks, HAProxy gives up a server at the first failure.
    await delay(4500);
    await verdict('shop', /is protected/);
    assert.match(await drill(), /through the proxy at port 8080 [^]*exit [1-9]/);
    assert.equal(await get(`${addr}:8080`), 's1', 'the drill ends before s1 is readmitted');
    await cluster.client(s1).drain('shop', 's1', true);
    await verdict('shop', /HF-PATH-036.* of s2 .* backend/);
  });

  test('each member of a farm answers the checks of a pass-through balancer itself', async (t) => {
    const vip = lab.vip(2);
    await start(
      t,
      'through',
      'farm',
      'balancer',
      vip,
      '<balancer port="9012" notice="0s" mode="passthrough"/>',
    );
    const checks = () => get(`-w '[%{http_code}]' 'http://${vip}:9012/' `.repeat(8));
    for (const host of [s1, s2]) {
      await routeTo(vip, host);
      await untilSaid(checks, /(\[200\][^]*){8}/);
    }
    await untilSaid(async () => {
      for (const host of [s1, s2]) await get(`${host.address()}:9012`);
      return sh(s1, 'holdfast risk list through');
    }, /is protected\n.*s1 answers GET.*\n.*s2 answers GET/);
    await cluster.client(s2).drain('through', 's2', true);
    await untilSaid(checks, /^(\[000\]){8}$/);
    assert.equal(await get(`${vip}:8080`), 's1');
    // The router would now ask for the address by ARP.
    const [device] =
      /(?<=dev )\S+/.exec(await sh(lab.router, `ip route get ${s1.address()}`)) ?? [];
    await lab.router.exec(['ip', 'route', 'replace', vip, 'dev', `${device}`]);
    assert.equal(await get(`${vip}:8080`), '');
    await verdict('through', /is down[^]*HF-PATH-030/);
  });

  test('a routed farm is probed through the router, also with IPv6', async (t) => {
    const vip = lab.vip(3, 6);
    // BIRD needs its neighbour in a network of the device.
    await sh(s2, `ip addr add ${s2.address()}/24 dev eth0`);
    await LabRouting.start(lab, { hosts: [s1, s2] });
    await start(t, 'routed', 'farm', 'route', vip);
    await verdict('routed', /is protected\n.*s1 answers GET.*\n.*s2 answers GET/);
    await sh(lab.router, `ip route add blackhole ${vip} metric 1`);
    await verdict('routed', /is down[^]*the route does not lead/);
  });

  test('ARP in a cloud is a risk until the address has moved', async (t) => {
    for (const host of [s1, s2]) {
      await host.exec(['mount', '-t', 'tmpfs', 'dmi', '/sys/class']);
      host.writeFile('/sys/class/dmi/id/sys_vendor', 'Hetzner\n');
      host.writeFile('/sys/class/net/eth1/address', `${host.mac(1)}\n`);
      host.writeFile('/sys/class/net/eth1/device', '');
    }
    await start(t, 'plain', 'float', 'arp', s1.address(1).replace(/\d+$/, '99'));
    await verdict('plain', /is at risk\n *s2 runs at Hetzner.*\n.*\n *path probe/);
    assert.match(await sh(s1, 'holdfast drill --live --yes plain; echo exit $?'), /exit 0/);
    await sh(s1, `holdfast config plain -H '*'`);
    await verdict('plain', /is protected/);
  });
});
