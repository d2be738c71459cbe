/** Tests the source of UDP replies with connected clients, which ignore any other sender. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { test } from 'node:test';
import { ReplySource } from '../../../../src/agent/mirror/vip/reply-source.ts';
import { lacks } from '../../../support/privileges.ts';

const vips = ['10.0.0.100', '10.0.0.101', 'fd00::100'];
const own = ['10.0.0.1', 'fd00::1'];
const sh = (script: string): string => execFileSync('sh', ['-ec', script]).toString();

/** For each line, it sends one request, always from the same port. */
const clientScript = `
import socket, sys
print('ready')
for line in sys.stdin:
    addr, size, seconds = line.split()
    with socket.socket(socket.AF_INET6 if ':' in addr else socket.AF_INET, socket.SOCK_DGRAM) as s:
        s.bind(('', 4000)); s.connect((addr, 1812)); s.settimeout(float(seconds))
        s.send(b'x' * int(size))
        try: print(len(s.recv(65535)))
        except TimeoutError: print(0)
`;

async function inNamespace(): Promise<void> {
  const client = spawn('unshare', ['-n', 'python3', '-uc', clientScript]);
  client.stderr.pipe(process.stderr);
  const lines = createInterface(client.stdout)[Symbol.asyncIterator]();
  await lines.next();
  const ask = async (addr: string, size: number, seconds = 20): Promise<number> => {
    client.stdin.write(`${addr} ${size} ${seconds}\n`);
    return Number((await lines.next()).value);
  };
  sh(`ip link add eth0 up type veth peer name eth0 netns ${client.pid}
    for a in 10.0.0.1/24 10.0.0.100 10.0.0.101; do ip addr add $a dev eth0; done
    ip addr add fd00::1/64 dev eth0 nodad; ip addr add fd00::100 dev eth0 nodad preferred_lft 0
    nsenter -t ${client.pid} -n sh -ec 'ip link set eth0 up
      ip addr add 10.0.0.9/24 dev eth0; ip addr add fd00::9/64 dev eth0 nodad'`);
  const server = createSocket('udp6').bind(1812).unref();
  server.on('message', (data, from) => server.send(data, from.port, from.address));
  await once(server, 'listening');
  for (const addr of own) assert.equal(await ask(addr, 10), 10, addr);
  for (const addr of vips) assert.equal(await ask(addr, 10, 0.3), 0, `${addr} without rules`);

  const failures: string[] = [];
  const sourceFor = (...ports: string[]): ReplySource =>
    new ReplySource('1.a_b-c', vips, ports, (failure) => failure && failures.push(failure));
  const allAreServed = async (): Promise<void> => {
    assert.deepEqual(failures, []);
    for (const size of [10, 5000])
      for (const addr of [...vips, ...own]) assert.equal(await ask(addr, size), size, addr);
  };
  const first = sourceFor('53', '1812');
  await first.maintain();
  await allAreServed();

  // A reloaded firewall deletes the rules, and lets only replies out.
  sh(`nft 'flush ruleset; add table inet fw
    add chain inet fw out { type filter hook output priority 0; }
    add rule inet fw out meta l4proto udp ct state new drop'`);
  await first.maintain();
  await allAreServed();
  sh('nft delete table inet fw');

  // The agent restarts between a request and its reply.
  server.removeAllListeners('message');
  const reply = () => new Promise((resolve) => server.send('x', 4000, '::ffff:10.0.0.9', resolve));
  const answer = ask('10.0.0.100', 1);
  await once(server, 'message');
  first.abandon();
  const next = sourceFor('53', '1812');
  await next.maintain();
  await reply();
  assert.equal(await answer, 1);

  sh('ip addr del 10.0.0.100/32 dev eth0');
  assert.match(String(await reply()), /EPERM/, 'a former primary must not use the address');

  await next.remove();
  await sourceFor('53}').maintain();
  assert.deepEqual(failures, ['"53}" in UDP_REPLY_PORTS is not a port']);
  assert.equal(sh('nft list ruleset'), '');
  client.stdin.end();
}

if (process.argv[2] === 'in-namespace') await inNamespace();
else
  test('a reply comes from the address that was asked', { skip: lacks('namespaces') }, () => {
    execFileSync('unshare', ['-n', process.execPath, import.meta.filename, 'in-namespace']);
  });
