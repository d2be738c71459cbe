/** Tests that the kernel settings of network cards are put back, whoever uses the cards, and after a new agent. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { CardSettings } from '../../../../src/agent/light/interface-sysctls.ts';

const names = ['arp_ignore', 'arp_announce', 'rp_filter'] as const;

describe('settings of network cards', () => {
  let folder = '';
  let isOn = false;
  let isFiltered = false;
  let addresses: { device: string; addr: string; prefix: number }[] = [];
  const link = {
    addresses: () => addresses,
    switchDevice: (_: string, on: boolean): boolean => {
      const isChanged = isOn !== on;
      isOn = on;
      return isChanged;
    },
  };
  const path = (name: string): string => join(folder, 'net', name);
  const write = (name: string, value: string): void => {
    mkdirSync(dirname(path(name)), { recursive: true });
    writeFileSync(path(name), value);
  };
  const values = (): string =>
    names.map((name) => readFileSync(path(`ipv4/conf/eth1/${name}`), 'utf8').trim()).join(' ');
  const router = (): string => readFileSync(path('ipv6/conf/eth1/accept_ra'), 'utf8').trim();
  const open = (): CardSettings =>
    new CardSettings(join(folder, 'run'), link, () => isFiltered, join(folder, 'net'));

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'holdfast-cards-'));
    [isOn, isFiltered, addresses] = [false, false, []];
    for (const name of names) {
      write(`ipv4/conf/all/${name}`, '0\n');
      write(`ipv4/conf/eth1/${name}`, '0\n');
    }
    write('ipv6/conf/eth1/accept_ra', '1\n');
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  test('they apply until the last user is gone', () => {
    const settings = open();
    settings.hold('eth1', 'a', true);
    settings.hold('eth1', 'b', true);
    assert.equal(values(), '1 2 0');
    assert.deepEqual([isOn, router()], [true, '0']);
    settings.release('eth1', 'a');
    assert.equal(values(), '1 2 0');
    settings.release('eth1', 'b');
    assert.equal(values(), '0 0 0');
    assert.deepEqual([isOn, router()], [false, '1']);
  });

  test('the next agent puts them back', () => {
    open().hold('eth1', 'a', true);
    const next = open();
    next.hold('eth1', 'a', false);
    next.release('eth1', 'a');
    assert.equal(values(), '0 0 0');
    assert.equal(isOn, false);
  });

  test('strict reverse path filtering is relaxed, and stricter values are kept', () => {
    write('ipv4/conf/all/rp_filter', '1');
    write('ipv4/conf/eth1/arp_ignore', '8');
    write('ipv4/conf/all/arp_announce', '2');
    const settings = open();
    settings.hold('eth1', 'a', false);
    assert.equal(values(), '8 0 2');
    settings.release('eth1', 'a');
    assert.equal(values(), '8 0 0');
  });

  test('what others have changed is set again', () => {
    const settings = open();
    settings.hold('eth1', 'a', true);
    write('ipv4/conf/eth1/arp_ignore', '0');
    settings.hold('eth1', 'a', false);
    assert.equal(values(), '1 2 0');
  });

  test('a card that an operator switched off stays off', () => {
    const settings = open();
    settings.hold('eth1', 'a', true);
    isOn = false;
    settings.hold('eth1', 'a', false);
    assert.equal(isOn, false);
  });

  test('a card that was given an address or a packet filter keeps what it needs', () => {
    const settings = open();
    settings.hold('eth1', 'a', true);
    addresses = [{ device: 'eth1', addr: '10.1.0.1', prefix: 24 }];
    isFiltered = true;
    settings.release('eth1', 'a');
    assert.equal(values(), '1 2 0');
    assert.equal(isOn, true);
  });

  test('a card that is missing is no obstacle', () => {
    const settings = open();
    settings.hold('eth7', 'a', false);
    settings.release('eth7', 'a');
    assert.equal(values(), '0 0 0');
  });
});
