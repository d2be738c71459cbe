/** Writes the input of holdfastd: the frames of native/beat/command.h on fd 3, and the announcements of model.h. */
import assert from 'node:assert';
import type { BeatConfig, BeatModule } from './beat.ts';
import { type OfferOrder, offersMax } from './beat-offers.ts';

const types = { hello: 1, configure: 2, announce: 3, ready: 4, offers: 5 } as const;
const headSize = 8;
const configureSize = 88;
const trailerSize = 40;
const addressSize = 56;
const entrySize = 64;
const moduleSize = 48;
// Limits of native/beat/limits.h and command.h.
const nodesMax = 64;
const lansMax = 8;
const modulesMax = 32;
const slotsMax = 64;
const mapPathMax = 255;

function frame(type: keyof typeof types, size: number): { bytes: Buffer; body: DataView } {
  const bytes = Buffer.alloc(headSize + size);
  bytes.writeUInt32LE(size, 0);
  bytes.writeUInt32LE(types[type], 4);
  return { bytes, body: new DataView(bytes.buffer, bytes.byteOffset + headSize, size) };
}

/** Encodes a command without content. */
export function encodeSignal(type: 'hello' | 'announce' | 'ready'): Buffer {
  return frame(type, 0).bytes;
}

function nsOf(ms: number): bigint {
  return BigInt(Math.round(ms * 1e6));
}

/** Encodes a CommandTrailer. */
function trailerOf({ key, otherKey }: BeatConfig, ticket: number): Buffer {
  assert((otherKey ?? key).length === 32, 'otherKey is 32 bytes');
  const bytes = Buffer.alloc(trailerSize);
  bytes.writeBigUInt64LE(BigInt(ticket));
  bytes.set(otherKey ?? key, 8);
  return bytes;
}

/**
 * Encodes the whole configuration: with a ticket in version 4, and otherwise without the second key. Values out of
 * range are programming errors, so they throw.
 */
export function encodeConfigure(config: BeatConfig, ticket?: number): Buffer {
  const peers = config.lans.flatMap((lan, index) => lan.peers.map((peer) => ({ ...peer, index })));
  const map = Buffer.from(config.leaseMap ?? '', 'utf8');
  assert(/^[0-9a-f]{16}$/i.test(config.clusterId), 'clusterId is 16 hex digits');
  assert(config.key.length === 32, 'key is 32 bytes');
  assert(config.me >= 0 && config.me < nodesMax, 'me is a node id');
  assert(config.lans.length <= lansMax, `at most ${lansMax} networks`);
  assert(map.length <= mapPathMax, 'leaseMap is a short path');
  assert(config.heartbeatMs >= 1 && config.suspectMs > config.heartbeatMs, 'timing');
  assert((config.askMs ?? 0) <= config.suspectMs, 'askMs');
  const lists = (config.lans.length + peers.length) * entrySize;
  const tail = ticket === undefined ? map : Buffer.concat([map, trailerOf(config, ticket)]);
  const { bytes, body } = frame('configure', configureSize + lists + tail.length);
  body.setBigUint64(0, BigInt(`0x${config.clusterId}`), true);
  bytes.set(config.key, headSize + 8);
  body.setUint32(40, config.me, true);
  body.setUint32(44, config.lans.length, true);
  body.setUint32(48, peers.length, true);
  body.setUint32(52, map.length, true);
  body.setBigUint64(56, nsOf(config.heartbeatMs), true);
  body.setBigUint64(64, nsOf(config.suspectMs), true);
  body.setBigUint64(72, nsOf(config.leaseMs), true);
  body.setBigUint64(80, nsOf(config.agentDeadlineMs), true);
  let at = configureSize;
  for (const lan of config.lans) {
    writeAddress(bytes, headSize + at, lan.local);
    body.setUint16(at + addressSize, lan.port, true);
    // 0 means that there is none.
    body.setUint32(at + addressSize + 4, nameKey(lan.name) || 1, true);
    at += entrySize;
  }
  for (const peer of peers) {
    assert(peer.node >= 0 && peer.node < nodesMax && peer.node !== config.me, 'peer is a node id');
    writeAddress(bytes, headSize + at, peer.addr);
    body.setUint8(at + addressSize, peer.index);
    body.setUint8(at + addressSize + 1, peer.node);
    assert(peer.number >= 0 && peer.number < lansMax, 'the number of a network');
    body.setUint8(at + addressSize + 2, peer.number);
    body.setUint32(at + addressSize + 4, config.askMs ?? 0, true);
    at += entrySize;
  }
  bytes.set(tail, headSize + at);
  return bytes;
}

/**
 * Returns the 32-bit FNV-1a hash of a name, which heartbeats carry in its place (reference: Fowler, Noll, Vo;
 * offset basis 2166136261).
 */
export function nameKey(name: string): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(name)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  return hash;
}

/** Encodes all offers of this node, as CommandOffer records. */
export function encodeOffers(offers: readonly OfferOrder[]): Buffer {
  assert(offers.length <= offersMax, `at most ${offersMax} offers`);
  const { bytes, body } = frame('offers', offers.length * entrySize);
  offers.forEach(({ key, addr, port, wanted, leaseSlot }, index) => {
    const at = index * entrySize;
    writeAddress(bytes, headSize + at, addr);
    body.setUint16(at + addressSize, port, true);
    body.setUint8(at + addressSize + 2, wanted === null ? 2 : Number(wanted));
    body.setUint8(at + addressSize + 3, leaseSlot ?? 255);
    body.setUint32(at + addressSize + 4, key, true);
  });
  return bytes;
}

function writeAddress(bytes: Buffer, at: number, addr: string): void {
  const text = Buffer.from(addr, 'ascii');
  assert(text.length < addressSize, 'a numeric address');
  bytes.set(text, at);
}

// The values of LeaseRule in native/beat/model.h.
const rules = { view: 0, off: 1, own: 2, peer: 3 } as const;
const leaseMsMax = 3_600_000;

/** Encodes the modules that this node announces, as ModuleConfig records. */
export function encodeModules(modules: readonly BeatModule[]): Buffer {
  assert(modules.length <= modulesMax, `at most ${modulesMax} modules`);
  const bytes = Buffer.alloc(modules.length * moduleSize);
  const body = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  modules.forEach((module, index) => {
    const at = index * moduleSize;
    body.setUint32(at, module.key, true);
    body.setUint32(at + 4, module.flags, true);
    body.setBigUint64(at + 8, BigInt(module.viewEpoch), true);
    body.setBigUint64(at + 16, module.viewMembers, true);
    let slots = 0n;
    for (const slot of module.leaseSlots) {
      assert(slot >= 0 && slot < slotsMax, 'a slot of the lease map');
      slots |= 1n << BigInt(slot);
    }
    body.setBigUint64(at + 24, slots, true);
    const { lease } = module;
    body.setUint32(at + 32, rules[lease.rule], true);
    if (lease.rule === 'view') body.setBigUint64(at + 40, lease.spoken ?? 0n, true);
    if (lease.rule === 'view' || lease.rule === 'off') return;
    assert(lease.leaseMs >= 1 && lease.leaseMs <= leaseMsMax, 'leaseMs');
    body.setBigUint64(at + 40, nsOf(lease.leaseMs), true);
    if (lease.peer === undefined) return;
    assert(lease.peer >= 0 && lease.peer < nodesMax, 'peer is a node id');
    body.setUint32(at + 36, lease.peer, true);
  });
  return bytes;
}
