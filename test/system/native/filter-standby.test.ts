/** Tests how the filter applies the promises and takeovers that the heartbeat thread writes. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { packConfig } from '../../../src/native/filter-abi.ts';
import { bucketFlag, filterObjectPath, loadFilterAddon } from '../../../src/native/filter.ts';
import { v4, v6 } from '../../support/native/filter-fixtures-ip.ts';
import { flag, tcp, udp } from '../../support/native/filter-packets.ts';
import { leaseSlot, viewTag, world } from '../../support/native/filter-world.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const { own, heir, bound, kept } = bucketFlag;
const pledgedTag = viewTag - 64;
const owner = 1;

/** Returns a word of native/common/standby_map.h that lasts for ever, or has ended long ago. */
function word(tag: number, lost = owner, lasts = true): bigint {
  return ((lasts ? 1n << 39n : 1n) << 24n) | BigInt((lost << 16) | tag);
}

interface Row {
  readonly name: string;
  readonly flags: number;
  readonly promise?: bigint;
  readonly takeover?: bigint;
  readonly lapsed?: true;
}

const answered: readonly Row[] = [
  { name: 'an heir during the takeover', flags: heir, takeover: word(viewTag) },
  { name: 'an owner without a promise', flags: own | bound },
  { name: 'an owner with a promise under its view', flags: own | bound, promise: word(viewTag) },
  { name: 'a former heir with its promise', flags: own | bound | kept, promise: word(pledgedTag) },
  {
    name: 'a new owner whose promise has ended',
    flags: own | bound,
    promise: word(pledgedTag, owner, false),
  },
];

const dropped: readonly Row[] = [
  { name: 'an heir without a takeover', flags: heir },
  { name: 'an heir that has only voted', flags: heir, promise: word(viewTag) },
  { name: 'an heir of another member', flags: heir, takeover: word(viewTag, 2) },
  { name: 'an heir under another view', flags: heir, takeover: word(pledgedTag) },
  { name: 'an heir after the takeover', flags: heir, takeover: word(viewTag, owner, false) },
  { name: 'an heir without a lease', flags: heir, takeover: word(viewTag), lapsed: true },
  { name: 'a server that is not the heir', flags: 0, takeover: word(viewTag) },
  {
    name: 'a new owner that has promised the bucket',
    flags: own | bound,
    promise: word(pledgedTag),
  },
  { name: 'an owner with an unknown promise', flags: own | bound | kept, promise: word(7) },
];

describe('standby in the filter', { skip }, () => {
  const filter = new (loadFilterAddon().NativeFilter)({
    device: 'lo',
    pinDir: '',
    hook: 'none',
    objectPath: filterObjectPath(),
  });
  const syn = tcp({ sport: 4000, dport: 80, flags: flag.syn });
  const packets = [v4(6, syn), v6(6, syn), v4(17, udp(4000, 53)), v6(17, udp(4000, 53))];
  const pass = { xdp: 2, tc: 0xffff_ffff } as const;

  /** Returns whether the packets pass: one value if both programs treat all of them alike. */
  const passes = ({ flags, promise = 0n, takeover = 0n, lapsed }: Row): readonly boolean[] => {
    const config = world({ flags, owner });
    const tables = config.tables.map((table) => ({ ...table, pledged: pledgedTag }));
    filter.commit(packConfig({ ...config, tables }));
    filter.setLease(leaseSlot, lapsed ? 1n : 1n << 62n);
    filter.setStandby(2 * leaseSlot, promise);
    filter.setStandby(2 * leaseSlot + 1, takeover);
    const results = (['xdp', 'tc'] as const).flatMap((program) =>
      packets.map((packet) => filter.testRun(program, packet, 1).verdict === pass[program]),
    );
    return [...new Set(results)];
  };

  for (const row of answered)
    test(`${row.name} answers`, () => assert.deepEqual(passes(row), [true]));
  for (const row of dropped)
    test(`${row.name} is silent`, () => assert.deepEqual(passes(row), [false]));
});
