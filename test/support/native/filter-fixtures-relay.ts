/** Fixtures for the SYNs of a bucket that is being handed over from or to node 1. */
import { bucketFlag } from '../../../src/native/filter.ts';
import { drop, forward, sentOn } from './filter-fixtures-directed.ts';
import { accepted, v4, v6 } from './filter-fixtures-ip.ts';
import { type Bytes, flag, tcp, udp } from './filter-packets.ts';
import { clientMac, type Fixture, ownMac, peerMac, thirdMac, type World } from './filter-world.ts';

const { hold, quiet, relay } = bucketFlag;
const syn = tcp({ sport: 4000, dport: 80, flags: flag.syn });
const ack = tcp({ sport: 4000, dport: 80, flags: flag.ack });
const from = (mac: string) => ({ to: ownMac, from: mac });

const giver: World = { mode: 'vmac_invisible', flags: hold | relay, owner: 1 };
const taker: World = { mode: 'vmac_invisible', flags: hold | quiet, owner: 1 };
const directed = (world: World): World => ({ ...world, mode: 'vmac_directed' });

const relays = (name: string, world: World, packet: Bytes): Fixture =>
  forward(name, world, packet, sentOn(peerMac, packet), 'forwarded_owner');
const takes = (name: string, world: World, packet: Bytes): Fixture => ({
  name,
  world,
  packet,
  expect: { verdict: 'pass', reason: 'accepted_relayed', rule: 0, out: accepted(packet) },
});
const ignores = (name: string, world: World, packet: Bytes, rule = 0): Fixture =>
  drop(name, world, packet, 'foreign', rule);

export const relayFixtures: readonly Fixture[] = [
  relays('the former owner relays a SYN', giver, v4(6, syn)),
  relays('the former owner relays a SYN over IPv6', giver, v6(6, syn)),
  ignores('the former owner relays no other segment', giver, v4(6, ack)),
  ignores('the former owner relays no datagram', giver, v4(17, udp(4000, 53)), 2),
  drop('a SYN is not relayed twice', giver, v4(6, syn, {}, from(peerMac)), 'hop_guard', 0),
  takes('the next owner accepts what the owner relays', taker, v4(6, syn, {}, from(peerMac))),
  takes('the next owner does so over IPv6', taker, v6(6, syn, {}, from(peerMac))),
  ignores("the next owner leaves the client's own SYN to the owner", taker, v4(6, syn)),
  ignores('no other server may relay to the next owner', taker, v4(6, syn, {}, from(thirdMac))),
  ignores(
    'an ordinary holder accepts no relayed SYN',
    { ...taker, flags: hold },
    v4(6, syn, {}, from(peerMac)),
  ),
  ...Object.entries({ former: directed(giver), next: directed(taker) }).flatMap(([who, world]) => [
    takes(
      `directed: the ${who} owner accepts a forwarded SYN`,
      world,
      v4(6, syn, {}, from(thirdMac)),
    ),
    relays(
      `directed: the ${who} owner forwards a client's SYN`,
      world,
      v4(6, syn, {}, from(clientMac)),
    ),
  ]),
];
