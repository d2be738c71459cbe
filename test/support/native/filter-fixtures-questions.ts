/**
 * Fixtures for a server that does not have the socket of a connection: it asks the holders of the
 * bucket, one after the other.
 */
import { accepted, v4, v6 } from './filter-fixtures-ip.ts';
import { drop, forward, sentOn } from './filter-fixtures-directed.ts';
import { flag, tcp } from './filter-packets.ts';
import { clientMac, type Fixture, ownMac, peerMac, thirdMac, viewWord } from './filter-world.ts';

const ack = tcp({ sport: 4000, dport: 80, flags: flag.ack });
const fromPeer = { to: ownMac, from: peerMac };
const asks4 = v4(6, ack, { ttl: 1, id: viewWord }, fromPeer);
const asks6 = v6(6, ack, { hops: 1, flow: viewWord }, fromPeer);
/** With a TTL of 1, an accepted question could not be routed on to a container. */
const routable4 = v4(6, ack, { ttl: 64, id: viewWord }, fromPeer);
const routable6 = v6(6, ack, { hops: 64, flow: viewWord }, fromPeer);
const ofAnotherView = v4(6, ack, { ttl: 1, id: viewWord + 1 }, fromPeer);

export const questionFixtures: readonly Fixture[] = (
  ['vmac_invisible', 'vmac_directed'] as const
).flatMap((mode) => {
  const last = { mode, flags: 2, owner: 1 };
  const reset = (name: string, packet: Uint8Array, out: Uint8Array): Fixture => ({
    name: `${mode}: ${name}`,
    world: last,
    packet,
    expect: { verdict: 'pass', reason: 'accepted_orphan', rule: 0, out: accepted(out) },
  });
  return [
    reset('the last holder lets its stack reset what nobody has', asks4, routable4),
    reset('the last holder does so over IPv6', asks6, routable6),
    forward(
      `${mode}: a holder without the socket asks the next one`,
      { ...last, holder: 2 },
      asks4,
      sentOn(thirdMac, asks4),
      'forwarded_holder',
    ),
    drop(`${mode}: a question of another view resets nothing`, last, ofAnotherView, 'quiet', 0),
    drop(
      `${mode}: an owner asks nobody on behalf of another`,
      { mode, flags: 5, holder: 2 },
      asks4,
      'quiet',
      0,
    ),
    drop(
      `${mode}: a client's own packet is no question`,
      { ...last, owner: 255 },
      v4(6, ack, { ttl: 1, id: viewWord }, { to: ownMac, from: clientMac }),
      'foreign',
      0,
    ),
  ];
});
