/**
 * Tests a farm server that stops while connections are half open, as they are when packets of a
 * handshake are lost or slow, or while its last answers are still on their way. The application
 * cannot see these connections.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { after, before, beforeEach, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { Farm, skip, type Way, waysOf } from '../../support/lab/support.ts';

/**
 * Opens 60 connections and prints a line. When its input ends, it sends a request on each and prints
 * the different outcomes: the names of the servers that answered, and the errors.
 */
const lateClient = String.raw`
  const { once } = require('node:events');
  const { text } = require('node:stream/consumers');
  const [host, port] = process.argv.slice(1);
  const sockets = Array.from({ length: 60 }, () => require('node:net').connect(port, host));
  const outcomes = sockets.map((socket) =>
    text(socket).then((answer) => answer.trim().split('\n').at(-1), ({ code }) => code));
  Promise.all(sockets.map((socket) => once(socket, 'connect'))).then(async () => {
    console.log('connected');
    await text(process.stdin);
    for (const socket of sockets) socket.write('GET / HTTP/1.1\r\nConnection: close\r\n\r\n');
    console.log([...new Set(await Promise.all(outcomes))].sort().join(' '));
  });`;

describe('a server that stops', { skip, timeout: 300_000 }, () => {
  let farm: Farm;
  before(async () => {
    farm = await Farm.up({ on: ['s1', 's2'] });
    // The kernel would remember one test's slow handshakes, and wait seconds to repeat a packet in the next.
    await farm.host('s2').exec(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/tcp_no_metrics_save']);
  });
  after(async () => farm?.down());
  beforeEach(async () => {
    await farm.members(['s1', 's2']);
    await farm.owned('spread', { s1: 2048, s2: 2048 });
  });

  /**
   * Makes connections that the client considers open, while the servers still wait for its ACKs. The
   * function that is returned lets the packets pass again, and resolves with the outcomes.
   */
  async function halfOpen(way: Way): Promise<() => Promise<string>> {
    const clients = farm.host('clients');
    const port = farm.port(way.mode, 'spread', 'tcp');
    await clients.exec([
      'nft',
      `add table inet acks
       add chain inet acks out { type filter hook output priority 0; }
       add rule inet acks out tcp dport ${port} tcp flags & syn == 0 drop`,
    ]);
    const ask = await connected(way);
    return async () => {
      await clients.exec(['nft', 'delete table inet acks']);
      return ask();
    };
  }

  /** Makes connections. The function that is returned sends the requests, and resolves with the outcomes. */
  async function connected(way: Way): Promise<() => Promise<string>> {
    const address = [farm.vip(way.mode, way.family), String(farm.port(way.mode, 'spread', 'tcp'))];
    const argv = [process.execPath, '-e', lateClient, ...address];
    const { stdin, stdout } = (await farm.host('clients').spawn(argv)).child;
    assert.ok(stdin !== null && stdout !== null);
    await once(stdout, 'data');
    const outcomes = text(stdout);
    return async () => {
      stdin.end();
      return (await outcomes).trim();
    };
  }

  /** Lets the clients lose all that a farm sends them, for the time given. */
  async function loseAnswers(way: Way, time: string): Promise<void> {
    await farm.host('clients').exec([
      'nft',
      `flush ruleset
       add table inet answers
       add set inet answers ports { type inet_service; flags timeout; }
       add element inet answers ports { ${farm.port(way.mode, 'spread', 'tcp')} timeout ${time} }
       add chain inet answers in { type filter hook input priority 0; }
       add rule inet answers in tcp sport @ports drop`,
    ]);
  }

  for (const way of waysOf()) {
    test(`completes slow handshakes, ${way.mode}, IPv${way.family}`, async () => {
      const release = await halfOpen(way);
      const stopped = farm.cluster.client(farm.host('s2')).command(way.mode, 'stop');
      // This is longer than a server waits if it sees no half-open connection.
      await delay(900);
      assert.equal(await release(), 's1 s2');
      await stopped;
    });

    test(`repeats answers that were lost, ${way.mode}, IPv${way.family}`, async () => {
      const ask = await connected(way);
      // The application has ended by then, and the kernel's next attempt follows within 2 s of the first.
      await loseAnswers(way, '1s200ms');
      const outcomes = ask();
      await farm.cluster.client(farm.host('s2')).command(way.mode, 'stop');
      assert.equal(await outcomes, 's1 s2');
    });
  }

  test('does not wait forever for a client that never confirms its answer', async () => {
    const way = { mode: 'invisible', family: 4 } as const;
    const ask = await connected(way);
    await loseAnswers(way, '1h');
    const outcomes = ask();
    await farm.members(['s1']);
    await farm.host('clients').exec(['nft', 'flush ruleset']);
    assert.equal(await outcomes, 'ECONNRESET s1');
  });

  test('does not wait forever for a client that never answers', async () => {
    const release = await halfOpen({ mode: 'invisible', family: 4 });
    await farm.members(['s1']);
    assert.equal(await release(), 'ECONNRESET s1');
  });
});
