/** Tests which UDP services are tried, and what counts as evidence for them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { missingRules } from '../../../src/agent/network/firewall-check.ts';
import { udpPortsAt } from '../../../src/agent/path/datagrams.ts';
import { servedPorts } from '../../../src/protect/ports.ts';

const vip = '10.0.0.100';
const udp = (port: number, ...addrs: string[]) => ({ protocol: 'udp', port, addrs }) as const;

test('a service that may bind its whole device is tried, and one on the loopback is not', () => {
  assert.equal(servedPorts([udp(67, '10.0.0.1')], [vip]).length, 1);
  assert.deepEqual(servedPorts([udp(67, '127.0.0.1')], [vip]), []);
  assert.deepEqual(servedPorts([{ ...udp(80, '10.0.0.1'), protocol: 'tcp' }], [vip]), []);
});

test('a socket for all addresses may reply from the wrong one', () => {
  const sourceOf = (port: number, addr: string) =>
    udpPortsAt(vip, [udp(port, addr)], [{ port, addr }])[0]?.hasRightSource;
  assert.equal(sourceOf(1812, '0.0.0.0'), false);
  assert.equal(sourceOf(1812, vip), true);
  assert.equal(sourceOf(514, '0.0.0.0'), true);
  assert.equal(sourceOf(514, '10.0.0.1'), undefined);
  const [rewritten] = udpPortsAt(vip, [udp(1812, '::')], [{ port: 1812, addr: '::' }], ['1812']);
  assert.equal(rewritten?.hasRightSource, true);
});

test('a rule for TCP admits no datagrams', () => {
  const missing = (protocol: string) => {
    const iptables = `*filter\n:INPUT DROP [0:0]\n-A INPUT -p ${protocol} -m ${protocol} --dport 514 -j ACCEPT\nCOMMIT\n`;
    const rulesets = { iptables, ip6tables: '', nft: '', isLoose: true };
    return missingRules([{ addr: vip, ports: [[514, 514]], isUdp: true }], rulesets, true);
  };
  assert.deepEqual(missing('udp'), []);
  assert.deepEqual(missing('tcp'), [`iptables -I INPUT -d ${vip} -p udp --dport 514 -j ACCEPT`]);
});
