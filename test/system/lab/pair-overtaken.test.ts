/**
 * A namespace cannot stop its clock. A lease that outlives a takeover, as that of a paused virtual machine does, is
 * therefore made by force: the primary runs alone and is cut off, and the other server gets `primforce`.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { module, Pair } from '../../support/lab/pair-support.ts';
import { eventually } from '../../support/lab/support.ts';
import { lacksForLab } from '../../support/privileges.ts';

const skip = lacksForLab();

const sh = (host: Host, script: string) => host.exec(['sh', '-ec', script]);
const pin = (host: Host, addr: string, at: Host) =>
  sh(host, `ip neigh replace ${addr} lladdr ${at.mac()} dev eth0`);
const drop = (host: Host, table: string, match: string) =>
  host.exec([
    'nft',
    `table ${table} {\nchain input {\ntype filter hook input priority 0;\n${match} drop\n}\n}`,
  ]);

test('heartbeats alone silence a replaced primary, even if its MAC address was forgotten', {
  skip,
  timeout: 120_000,
}, async (t) => {
  const pair = await Pair.up();
  t.after(() => pair.down());
  const { a, b, cluster, lab } = pair;
  const client = lab.host('wit');
  const answers = async (server: Host): Promise<boolean> => {
    await pin(client, lab.vip(1), server);
    const script = `timeout 2 bash -c ': </dev/tcp/${lab.vip(1)}/1080' && echo yes`;
    return (await pair.sh(client, script)).stdout.includes('yes');
  };
  await pair.ready();
  await cluster.client(b).command(module, 'stop');
  await pair.becomes(a, 'ALONE Ready');

  // From here on, the agent of the former primary learns nothing from the arbiter or the other agent.
  await drop(a, 'ip calls', 'iifname eth0 tcp dport != 1080');
  await Promise.all([b, client].map((host) => pin(a, host.address(), host)));
  await drop(a, 'arp paused', '');
  // Its own probes would reveal its MAC address, whereas a paused server sends none.
  await drop(b, 'arp probes', `arp operation request arp saddr ip ${a.address()}`);
  await drop(b, 'ip paused', `ip saddr ${a.address()}`);
  // The kernel of the new primary asks for the MAC address once, and not again during this test.
  await sh(
    b,
    'sysctl -qw net.ipv4.neigh.eth0.retrans_time_ms=600000 net.ipv4.neigh.eth0.unres_qlen_bytes=8000',
  );
  await b.forgetNeighbours('to', a.address());
  await eventually('the former primary to be silent', async () => {
    const events = await cluster.client(b).events({ module, limit: 5 });
    return events.find(({ text }) => text.includes('is suspect')) ?? null;
  });
  await cluster.client(b).prim(module, false, true);
  await pair.becomes(b, 'ALONE Ready');
  assert.deepEqual([await answers(a), await answers(b)], [true, true]);

  await sh(a, 'nft delete table arp paused');
  await sh(b, 'nft delete table ip paused');
  await eventually('the lease of the former primary to end', async () => {
    const events = await cluster.client(a).events({ module, limit: 50 });
    return events.find(({ text }) => text === 'lease withheld: excluded_by_view') ?? null;
  });
  assert.deepEqual([await answers(a), await answers(b)], [false, true]);
});
