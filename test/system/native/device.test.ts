/**
 * Tests a device with its virtual IPs on a real kernel: changes by other programs must be reverted.
 */
import assert from 'node:assert/strict';
import { closeSync, openSync } from 'node:fs';
import { describe, test } from 'node:test';
import {
  type DevicePart,
  FarmDevice,
  ownedBy,
  type PartVip,
} from '../../../src/agent/network/device.ts';
import { type Filter, loadFilterAddon, openFilter } from '../../../src/native/filter.ts';
import { openLink } from '../../../src/native/link.ts';
import { pinDir, shell } from '../../support/native/filter-pair.ts';
import { lacks } from '../../support/privileges.ts';

const skip = lacks('namespaces', 'BPF');
const farmMac = '5a:fe:0a:09:00:64';
const vip4 = '10.9.0.100';
const vip6 = 'fd09::100';

const vip = (addr: string): PartVip => ({ addr, mode: 'vmac_invisible', farmMac, arpGroup: -1 });
const part: DevicePart = {
  vips: [vip(vip4), vip(vip6)],
  rules: [],
  tables: [],
  leaseSlot: 0,
};

/** Runs `work` while this process cannot open another file or socket. */
function withoutDescriptors(work: () => void): void {
  const prlimit = `prlimit --pid ${process.pid}`;
  const soft = shell(`${prlimit} --nofile --output SOFT --noheadings`).trim();
  const taken: number[] = [];
  shell(`${prlimit} --nofile=256:`);
  try {
    assert.throws(() => {
      for (;;) taken.push(openSync('/dev/null', 'r'));
    }, /EMFILE/);
    work();
  } finally {
    for (const fd of taken) closeSync(fd);
    shell(`${prlimit} --nofile=${soft}:`);
  }
}

describe('a device with virtual IPs', { skip }, () => {
  if (skip !== false) return;
  loadFilterAddon().sandbox();
  const link = openLink();
  const cable = (): string =>
    shell(`ip link add d0 type veth peer name d1; ip link set d1 up; ip link set d0 up
      ip addr add 10.9.0.1/24 dev d0; ip addr add fd09::1/64 dev d0 nodad`);
  const addresses = (): string => shell('ip -o addr show dev d0');
  /** Provides a device with the virtual IPs, which is removed after the test. */
  const withDevice = (
    work: (device: FarmDevice) => void,
    change: (filter: Filter) => Filter = (filter) => filter,
  ): void => {
    cable();
    const device = new FarmDevice(
      {
        device: 'd0',
        pinDir,
        hashKey: new Uint8Array(16),
        me: 0,
        link,
        openFilter: (options) => change(openFilter(options)),
      },
      false,
    );
    try {
      device.setPart('web', part);
      assert.deepEqual(device.lookAfter(link.addresses()), { mended: [], failed: '' });
      work(device);
      device.removePart('web');
      assert.doesNotMatch(addresses(), /\.100|fd09::100/, 'whatever mask they had');
    } finally {
      device.close();
      shell('ip link del d0');
    }
  };

  test('a routed address has a peer, and is removed like any other', () => {
    withDevice((device) => {
      device.removePart('web');
      device.setPart('web', {
        ...part,
        vips: part.vips.map((one) => ({ ...one, isRouted: true })),
      });
      assert.match(addresses(), /10\.9\.0\.100 peer 127\.[^]*fd09::100 peer 100::/);
      assert.deepEqual(device.lookAfter(link.addresses()), { mended: [], failed: '' });
    });
  });

  test('a module gets its own connections, although another one leaves during the count', async () => {
    const [ofWeb, ofShop] = [Uint8Array.of(1), Uint8Array.of(2)];
    const tables = [ownedBy(0)];
    let counted: Promise<readonly Uint8Array[]> | undefined;
    withDevice(
      (device) => {
        device.setPart('web', { ...part, tables });
        device.setPart('shop', { ...part, vips: [vip('10.9.0.7')], tables });
        counted = device.socketBuckets('shop');
        device.removePart('web');
      },
      (filter) => Object.assign(filter, { socketBuckets: async () => [ofWeb, ofShop] }),
    );
    assert.deepEqual(await counted, [ofShop]);
  });

  test('the virtual IP never has the mask of the network: the own route comes back with `ifup`', () => {
    withDevice((device) => {
      // Gives the addresses the prefixes that an agent of an earlier version used.
      shell(`ip addr del ${vip4}/32 dev d0; ip addr add ${vip4}/24 dev d0 noprefixroute
        ip addr del ${vip6}/128 dev d0; ip addr add ${vip6}/64 dev d0 nodad noprefixroute`);
      assert.deepEqual(device.lookAfter(link.addresses()).mended, [
        `the virtual IP ${vip4}`,
        `the virtual IP ${vip6}`,
      ]);
      const shown = addresses();
      assert.match(shown, /10\.9\.0\.100\/32 /);
      assert.match(shown, /fd09::100\/128 /);
      assert.doesNotMatch(shown, /\.100\/24|fd09::100\/64/);
      shell('ip addr flush dev d0');
      device.lookAfter(link.addresses());
      shell('ip addr add 10.9.0.1/24 dev d0');
      assert.match(shell('ip route show dev d0'), /^10\.9\.0\.0\/24 /m);
    });
  });

  for (const [what, change, mended] of [
    [
      'settings that `sysctl --system` sets back',
      'sysctl -qw net.ipv4.conf.all.arp_ignore=0 net.ipv4.conf.d0.arp_announce=0',
      ['the setting net.ipv4.conf.all.arp_ignore', 'the setting net.ipv4.conf.d0.arp_announce'],
    ],
    [
      'the farm MAC address',
      `bridge fdb del ${farmMac} dev d0 self`,
      [`the entry for the farm MAC address ${farmMac}`],
    ],
    ['a link that is switched off and on', 'ip link set d0 down; ip link set d0 up', [vip6]],
    ['all addresses', 'ip addr flush dev d0', [vip4, vip6]],
    ['qdiscs', 'tc qdisc add dev d0 clsact; tc qdisc del dev d0 clsact', []],
  ] as const) {
    test(`${what}: is as before`, () => {
      withDevice((device) => {
        shell(change);
        const found = device.lookAfter(link.addresses());
        assert.deepEqual(
          found.mended.map((text) => text.replace('the virtual IP ', '')),
          mended,
        );
        assert.equal(found.failed, '');
        assert.deepEqual(device.lookAfter(link.addresses()).mended, []);
      });
    });
  }

  test('a device that is removed and made again has all of it again', () => {
    withDevice((device) => {
      shell('ip link del d0');
      assert.match(device.lookAfter(link.addresses()).failed, /no network device d0/);
      cable();
      const { mended, failed } = device.lookAfter(link.addresses());
      assert.equal(failed, '');
      assert.match(mended.join(), /the device was made anew/);
      assert.match(addresses(), /10\.9\.0\.100\/32 .*fd09::100\/128 /s);
      assert.match(shell('bridge fdb show dev d0'), new RegExp(farmMac));
      assert.equal(openFilter({ device: 'd0', pinDir }).info().adopted, true);
    });
  });

  test('an agent without descriptors still removes its virtual IPs', () => {
    withDevice((device) => {
      withoutDescriptors(() => device.removePart('web'));
      assert.doesNotMatch(addresses(), /\.100|fd09::100/);
      assert.doesNotMatch(shell('bridge fdb show dev d0'), new RegExp(farmMac));
    });
  });

  test('an agent without descriptors still changes its filter', () => {
    withDevice((device) => {
      const guard = () => device.setPart('web', { ...part, isGuard: true });
      withoutDescriptors(() => assert.doesNotThrow(guard));
      assert.doesNotMatch(addresses(), /\.100|fd09::100/);
    });
  });

  test('an agent without descriptors does not take its filter for missing', () => {
    withDevice((device) => {
      withoutDescriptors(() => assert.throws(() => device.lookAfter(link.addresses()), /EMFILE/));
      assert.deepEqual(device.lookAfter(link.addresses()), { mended: [], failed: '' });
    });
  });

  test('without a filter that decides no virtual IP stays: every server would answer', () => {
    let decides = true;
    const failed = 'another program has all hooks';
    const change = (filter: Filter): Filter => {
      const mend = filter.mend.bind(filter);
      filter.mend = () => (decides ? mend() : { mended: [], failed, decides });
      return filter;
    };
    withDevice((device) => {
      decides = false;
      assert.deepEqual(device.lookAfter(link.addresses()), { mended: [], failed });
      assert.doesNotMatch(addresses(), /\.100|fd09::100/);
      decides = true;
      device.lookAfter(link.addresses());
      assert.match(addresses(), /10\.9\.0\.100\/32 .*fd09::100\/128 /s);
    }, change);
  });
});
