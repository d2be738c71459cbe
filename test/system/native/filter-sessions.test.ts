/**
 * Tests UDP sessions while buckets move, with the filters of three servers that pass frames to each
 * other.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { macBytes, packConfig } from '../../../src/native/filter-abi.ts';
import {
  bucketCount,
  bucketFlag,
  type DeliveryMode,
  filterObjectPath,
  loadFilterAddon,
  type NativeFilter,
} from '../../../src/native/filter.ts';
import { v4, v6 } from '../../support/native/filter-fixtures-ip.ts';
import { type Bytes, checksum, icmp, ip4, udp } from '../../support/native/filter-packets.ts';
import {
  client4,
  clientMac,
  farmMac,
  leaseSlot,
  ownMac,
  peerMac,
  thirdMac,
  viewTag,
  vip4,
  world,
} from '../../support/native/filter-world.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const { own, hold, quiet, sessions } = bucketFlag;
const macs = [ownMac, peerMac, thirdMac];
const sends = { xdp: 3, tc: 7 } as const;
const passes = { xdp: 2, tc: 0xffff_ffff } as const;
type Program = keyof typeof sends;

/** The owner of the bucket of all clients, and the servers that may hold sessions in it. */
interface Shares {
  readonly owner: number;
  readonly holders?: readonly number[];
  /**
   * The number of the current stay for each server. With a new number, the server forgets all of
   * its sessions.
   */
  readonly stays?: readonly number[];
  /** False simulates a farm with a server of an earlier version. */
  readonly remembers?: boolean;
  /** The position of the view in their order. */
  readonly epoch?: number;
  /** The servers that already have the view. By default all. */
  readonly reached?: readonly number[];
}

class Servers {
  readonly mode: DeliveryMode;
  readonly program: Program;
  readonly filters: readonly NativeFilter[];

  constructor(mode: DeliveryMode, program: Program) {
    this.mode = mode;
    this.program = program;
    const { NativeFilter } = loadFilterAddon();
    const options = { device: 'lo', pinDir: '', hook: 'none', objectPath: filterObjectPath() };
    this.filters = macs.map(() => new NativeFilter({ ...options, hook: 'none' }));
  }

  #config(me: number, shares: Shares): Uint8Array {
    const { owner, holders = [], stays = [1, 1, 1], remembers = true } = shares;
    const others = holders.filter((node) => node !== me);
    let flags = (owner === me ? own : 0) | (holders.includes(me) ? hold : 0);
    if (owner === me && others.length > 0) flags |= quiet;
    if (remembers && flags !== 0) flags |= sessions;
    const asked = owner === me ? others : others.filter((node) => node > me);
    const given = world({ mode: this.mode, flags, owner, holder: Math.min(255, ...asked) });
    const tables = given.tables.map((table, at) => ({
      ...table,
      stay: (stays[me] ?? 0) * 2 + at,
      view: viewTag + 64 * (shares.epoch ?? 0),
    }));
    return packConfig({ ...given, tables, me, macs });
  }

  /**
   * Changes the shares of all servers at once. What a server remembers counts from the step after
   * the one in which it gets a bucket.
   */
  async share(shares: Shares): Promise<void> {
    for (const [me, filter] of this.filters.entries()) {
      if (shares.reached?.includes(me) === false) continue;
      filter.commit(this.#config(me, shares));
      filter.setLease(leaseSlot, 1n << 62n);
    }
    await sleep(40);
  }

  /** Returns the servers whose network stack receives the frame. */
  send(frame: Bytes, to = 0): number[] {
    const took: number[] = [];
    const first = this.mode === 'vmac_directed' ? [to] : [...macs.keys()];
    const destined = this.mode === 'vmac_directed' ? (macs[to] ?? '') : farmMac;
    const bytes = Uint8Array.from([
      ...macBytes(destined),
      ...macBytes(clientMac),
      ...frame.subarray(12),
    ]);
    const frames: { node: number; bytes: Bytes }[] = first.map((node) => ({ node, bytes }));
    for (let hops = 0; frames.length > 0; hops++) {
      assert.ok(hops < 20, 'the frame goes round in circles');
      const { node, bytes: now } = frames.shift() ?? { node: 0, bytes: frame };
      const filter = this.filters[node];
      assert.ok(filter !== undefined);
      const { verdict, packet } = filter.testRun(this.program, now, 1);
      if (verdict === passes[this.program]) {
        if (packet[12] === 8) assert.equal(checksum(packet.subarray(14, 34)), 0, 'IPv4 checksum');
        took.push(node);
      }
      if (verdict !== sends[this.program]) continue;
      const mac = Buffer.from(packet.subarray(0, 6)).toString('hex');
      const next = macs.findIndex((one) => one.replaceAll(':', '') === mac);
      assert.ok(next >= 0, `sent to ${mac}`);
      frames.push({ node: next, bytes: packet });
    }
    return took;
  }

  async counted(node: number, shares: Shares): Promise<number> {
    const [map = new Uint8Array()] =
      (await this.filters[node]?.sockets(this.#config(node, shares))) ?? [];
    return map.reduce((sum, byte) => sum + (byte.toString(2).match(/1/g)?.length ?? 0), 0);
  }
}

const from = (sport: number): Bytes => v4(17, udp(sport, 53));
const from6 = (sport: number): Bytes => v6(17, udp(sport, 53));

for (const mode of ['vmac_invisible', 'vmac_directed'] as const) {
  for (const program of ['xdp', 'tc'] as const) {
    describe(`UDP sessions, ${mode}, ${program}`, { skip }, () => {
      const servers = new Servers(mode, program);

      test('they stay with their server, and new clients go to the new owner, each to one', async () => {
        await servers.share({ owner: 0 });
        assert.deepEqual([servers.send(from(1)), servers.send(from6(1))], [[0], [0]]);
        for (const holders of [[0], [0, 2]]) {
          await servers.share({ owner: 1, holders });
          for (let count = 0; count < 5; count++) {
            for (const to of macs.keys()) {
              assert.deepEqual(servers.send(from(1), to), [0], 'a session that was there');
              assert.deepEqual(servers.send(from6(1), to), [0], 'the same over IPv6');
              assert.deepEqual(servers.send(from(10 + holders.length), to), [1], 'a new one');
              assert.deepEqual(servers.send(from6(10 + holders.length), to), [1]);
            }
          }
        }
      });

      test('new clients are answered, too, while a holder has forgotten before the owner knows', async () => {
        await servers.share({ owner: 0 });
        await servers.share({ owner: 1, holders: [0] });
        await servers.share({ owner: 1, epoch: 1, reached: [0, 2] });
        for (const to of macs.keys()) {
          assert.deepEqual(servers.send(from(20 + to), to), [1]);
          assert.deepEqual(servers.send(from6(20 + to), to), [1]);
        }
      });

      test('errors about their datagrams find them', async () => {
        await servers.share({ owner: 0 });
        assert.deepEqual(servers.send(from(2)), [0]);
        await servers.share({ owner: 1, holders: [0] });
        const quoted = ip4({ src: vip4, dst: client4 }, 17, udp(53, 2));
        const tooBig = v4(1, icmp(3, 4, [0, 0, 5, 0], quoted), { src: '10.0.0.1' });
        for (const to of macs.keys()) assert.deepEqual(servers.send(tooBig, to), [0]);
      });

      test('who held none for a while has forgotten them', async () => {
        await servers.share({ owner: 0 });
        assert.deepEqual(servers.send(from(3)), [0]);
        await servers.share({ owner: 1 });
        assert.deepEqual(servers.send(from(3)), [1]);
        await servers.share({ owner: 0, holders: [1] });
        assert.deepEqual(servers.send(from(3)), [1], 'not both');
      });

      test('who was out of the farm meanwhile has forgotten them', async () => {
        await servers.share({ owner: 0 });
        assert.deepEqual(servers.send(from(4)), [0]);
        await servers.share({ owner: 1, holders: [0], stays: [2, 1, 1] });
        assert.deepEqual(servers.send(from(4)), [1]);
      });

      test('beside an older server the owner answers all', async () => {
        await servers.share({ owner: 0 });
        assert.deepEqual(servers.send(from(5)), [0]);
        await servers.share({ owner: 1, holders: [0], remembers: false });
        assert.deepEqual([servers.send(from(5)), servers.send(from(6))], [[1], [1]]);
      });

      test('their buckets count as those with connections', async () => {
        const before = { owner: 0, stays: [7, 7, 7] };
        await servers.share(before);
        assert.equal(await servers.counted(0, before), 0);
        for (let sport = 100; sport < 120; sport++)
          assert.deepEqual(servers.send(from(sport)), [0]);
        const held = { owner: 1, holders: [0], stays: [7, 7, 7] };
        await servers.share(held);
        const buckets = await servers.counted(0, held);
        assert.ok(buckets > 10 && buckets <= 20 && buckets < bucketCount, `${buckets} buckets`);
        assert.equal(await servers.counted(1, held), 0);
      });
    });
  }
}
