/** Tests what the kernel is told when addresses move between network cards. */
import assert from 'node:assert/strict';
import { beforeEach, describe, test } from 'node:test';
import { CardPlace, type PlaceLink } from '../../../../src/agent/light/interface-addresses.ts';
import { type LinkAddress, type LinkRoute, mainTable } from '../../../../src/native/link.ts';

const table = 48_000;
const vip = '10.0.0.100';

/** A kernel that keeps addresses, rules and routes. */
class Kernel implements PlaceLink {
  readonly log: string[] = [];
  readonly tables = new Map<number, LinkRoute[]>();
  readonly rules = new Set<string>();
  list: LinkAddress[] = [{ device: 'eth0', addr: '10.0.0.1', prefix: 24 }];
  refused = '';

  devices() {
    return ['eth0', 'eth1'].map((name, index) => ({
      name,
      index,
      mac: `02::${index}`,
      up: true,
      mtu: 1500,
    }));
  }
  addresses() {
    return this.list;
  }
  addAddress(device: string, addr: string, prefix: number): void {
    this.log.push(`add ${device}`);
    this.list = [...this.list, { device, addr, prefix }];
  }
  removeAddress(device: string, addr: string, prefix: number): void {
    const isIt = (one: LinkAddress): boolean =>
      one.device === device && one.addr === addr && one.prefix === prefix;
    if (this.list.some(isIt)) this.log.push(`remove ${device}`);
    this.list = this.list.filter((one) => !isIt(one));
  }
  forgetUnresolved(device: string): void {
    this.log.push(`forget ${device}`);
  }
  announce(device: string): void {
    this.log.push(`announce ${device}`);
  }
  routes(number: number) {
    return this.tables.get(number) ?? [];
  }
  changeRoute(number: number, route: LinkRoute, change: 'add' | 'replace' | 'remove'): boolean {
    if (route.to === this.refused) throw new Error(`refused ${route.to}`);
    const isSame = (one: LinkRoute): boolean => one.to === route.to && one.prefix === route.prefix;
    const all = this.routes(number);
    if (change === 'add' && all.some(isSame)) return false;
    const rest = all.filter((one) => !isSame(one));
    this.tables.set(number, change === 'remove' ? rest : [...rest, route]);
    return true;
  }
  changeRule(addr: string, _: number, on: boolean): boolean {
    if (this.rules.has(addr) === on) return false;
    if (on) this.rules.add(addr);
    else this.rules.delete(addr);
    return true;
  }
}

const lan = { device: 'eth0', to: '10.0.0.0', prefix: 24, gateway: null };
const byDefault = { device: 'eth0', to: '0.0.0.0', prefix: 0, gateway: '10.0.0.254' };
const local = { device: 'eth0', to: 'fe80::', prefix: 64, gateway: null };
const other = { device: 'eth7', to: '10.7.0.0', prefix: 16, gateway: null };

describe('addresses on one of two cards', () => {
  let kernel: Kernel;
  const open = (prefix = 32): CardPlace =>
    new CardPlace(kernel, ['eth0', 'eth1'], [{ addr: vip, prefix }], table);
  const own = (): readonly string[] =>
    kernel.routes(table).map(({ device, to, prefix }) => `${to}/${prefix} ${device}`);

  beforeEach(() => {
    kernel = new Kernel();
    kernel.tables.set(mainTable, [byDefault, lan, local, other]);
  });

  test('the new card has them before the old one loses them', () => {
    const place = open();
    place.moveTo('eth0');
    kernel.log.length = 0;
    place.moveTo('eth1');
    assert.deepEqual(kernel.log, [
      'add eth1',
      'forget eth1',
      'announce eth1',
      'remove eth0',
      'forget eth0',
    ]);
    assert.deepEqual(own(), ['10.0.0.0/24 eth1', '0.0.0.0/0 eth1']);
    assert.equal(place.gateway(vip), '10.0.0.254');
    assert.equal(place.gateway('fd00::1'), null);
  });

  test('the next agent finds them, even if the main table is empty by then', () => {
    open().moveTo('eth1');
    kernel.tables.set(mainTable, []);
    // The kernel has an order of its own.
    kernel.tables.set(table, kernel.routes(table).toReversed());
    const next = open();
    assert.equal(next.found(), 'eth1');
    next.moveTo('eth0');
    assert.deepEqual(own(), ['10.0.0.0/24 eth0', '0.0.0.0/0 eth0']);
  });

  test('a route that the kernel refuses does not keep them from moving', () => {
    kernel.refused = '0.0.0.0';
    const place = open();
    assert.equal(place.moveTo('eth1'), 'refused 0.0.0.0');
    assert.equal(place.found(), 'eth1');
    assert.deepEqual(place.lookAfter('eth1'), { mended: [], wrong: 'refused 0.0.0.0' });
    // It may still lead to the card that was left.
    kernel.tables.set(table, [...kernel.routes(table), byDefault]);
    kernel.refused = '';
    assert.deepEqual(place.lookAfter('eth1'), { mended: [], wrong: '' });
    assert.deepEqual(own(), ['10.0.0.0/24 eth1', '0.0.0.0/0 eth1']);
  });

  test('a route that is missing for a moment stays, and then follows the main table', () => {
    const place = open();
    place.moveTo('eth0');
    kernel.tables.set(mainTable, [lan]);
    place.learn('eth0', 0);
    place.learn('eth0', 4999);
    assert.equal(own().length, 2);
    place.learn('eth0', 5000);
    assert.deepEqual(own(), ['10.0.0.0/24 eth0']);
  });

  test('routes that go with the link of the first card stay', () => {
    const place = open();
    place.moveTo('eth1');
    kernel.tables.set(mainTable, [lan]);
    for (const nowMs of [0, 5000]) place.learn('eth1', nowMs);
    assert.equal(own().length, 2);
  });

  test('after a boot, routes may appear later than the cards', () => {
    kernel.tables.clear();
    const place = open();
    place.moveTo('eth1');
    kernel.tables.set(mainTable, [lan, byDefault]);
    for (const nowMs of [0, 5000]) place.learn('eth1', nowMs);
    assert.equal(own().length, 2);
  });

  test('the configuration can name their network', () => {
    kernel.tables.set(mainTable, [{ ...other, to: '0.0.0.0', prefix: 0 }]);
    open(24).moveTo('eth1');
    assert.deepEqual(own(), ['10.0.0.0/24 eth1']);
  });

  test('what others have removed is restored, and nothing else is touched', () => {
    const place = open();
    place.moveTo('eth0');
    assert.deepEqual(place.lookAfter('eth0').mended, []);
    kernel.list = kernel.list.filter(({ addr }) => addr !== vip);
    kernel.rules.clear();
    kernel.tables.set(table, []);
    assert.equal(place.lookAfter('eth0').mended.length, 4);
    place.remove();
    assert.deepEqual(kernel.list, [{ device: 'eth0', addr: '10.0.0.1', prefix: 24 }]);
    assert.deepEqual([own(), kernel.rules.size], [[], 0]);
  });
});
