/** Tests the decision about idle addresses on simulated weeks. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  idleness,
  merged,
  noted,
  noTraffic,
  slotMs,
  slotsKept,
  type Traffic,
} from '../../../../src/core/network/idle-address.ts';
import { fc, firstSeed } from '../../../support/random.ts';

const hour = 12;
const day = 24 * hour;
const week = 7 * day;

/** Returns what is seen in a slot. Slot 0 begins on a Monday at midnight. */
type Service = (slot: number) => '0' | '1' | '2';

const when =
  (isBusy: (slot: number) => boolean): Service =>
  (slot) =>
    isBusy(slot) ? '2' : '1';
const isOfficeTime = (slot: number): boolean =>
  slot % week < 5 * day && slot % day >= 8 * hour && slot % day < 18 * hour;
const always = when(() => true);
const office = when(isOfficeTime);
const cutAt =
  (service: Service, from: number, to = Infinity): Service =>
  (slot) =>
    slot >= from && slot < to ? '1' : service(slot);

/** Returns a service with a client in this share of the slots. */
async function byChance(share: (slot: number) => number, seed: number): Promise<Service> {
  const draws = await fc.sample(fc.noBias(fc.nat(9999)), {
    seed: firstSeed + seed,
    numRuns: 8 * week,
  });
  return when((slot) => (draws[slot] ?? 0) < share(slot) * 10_000);
}

/** Returns whether the alert is open in a slot of these marks. */
function isOpen(all: string, slot: number, limit: number | 'auto' = 'auto'): boolean {
  const marks = all.slice(Math.max(0, slot + 1 - slotsKept), slot + 1);
  return idleness({ slot, marks }, slot, limit) !== null;
}

const simulate = (service: Service, weeks: number): string =>
  Array.from({ length: weeks * week }, (_, slot) => service(slot)).join('');

/** Returns the last slots of the silences that have raised the alert. */
function alarms(service: Service, weeks: number): number[] {
  const all = simulate(service, weeks);
  const ends = Array.from(all.matchAll(/1+/g), (run) => run.index + run[0].length - 1);
  return ends.filter((slot) => isOpen(all, slot));
}

/** Returns how many slots after its clients were cut off a service raises the alert. */
function delay(service: Service, cut: number, limit: number | 'auto' = 'auto'): number {
  const all = simulate(cutAt(service, cut), 6);
  let slot = cut;
  while (slot < all.length && !isOpen(all, slot, limit)) slot++;
  return slot - cut;
}

describe('nothing is raised for', () => {
  const services: Readonly<Record<string, Service>> = {
    'an office that is quiet each night and weekend': office,
    'an office whose clocks go back': when((slot) =>
      isOfficeTime(slot < 3 * week ? slot : slot - hour),
    ),
    'an office whose clocks go forward': when((slot) =>
      isOfficeTime(slot < 3 * week ? slot : slot + hour),
    ),
    'a job that runs each night': when((slot) => slot % day === 2 * hour),
    'a job that runs each week': when((slot) => slot % week < 3),
    'a service that pauses for a backup each Sunday': when((slot) => slot % week < week - 3 * hour),
    'an address that nobody has ever used': when(() => false),
    'a pause of three days in the second week of a service': cutAt(always, 10 * day, 13 * day),
    'a service that is stopped for days': (slot) =>
      slot > 3 * week && slot < 4 * week ? '0' : '2',
    'a pause of 25 minutes': cutAt(always, 3 * week + 1, 3 * week + 6),
  };
  for (const [name, service] of Object.entries(services)) {
    test(name, () => assert.deepEqual(alarms(service, 6), []));
  }

  for (const share of [0.01, 0.05, 0.2, 0.6, 0.95]) {
    test(`clients that come by chance in ${share * 100} % of the slots`, async () => {
      assert.deepEqual(alarms(await byChance(() => share, 1), 8), []);
      const byDay = await byChance((slot) => (isOfficeTime(slot) ? share : share / 50), 2);
      assert.deepEqual(alarms(byDay, 8), []);
    });
  }
});

describe('the alert is raised', () => {
  const tuesday = 3 * week + day;

  test('after half an hour for a service that is always busy, until a packet arrives', () => {
    assert.equal(delay(always, tuesday), 6);
    const all = simulate(cutAt(always, tuesday, tuesday + 2 * hour), 4);
    assert.deepEqual(
      [23, 24].map((slots) => isOpen(all, tuesday + slots)),
      [true, false],
    );
  });

  test('after half an hour of an office day, and stays through nights and weekends', () => {
    const cut = tuesday + 11 * hour;
    assert.equal(delay(office, cut), 6);
    const all = simulate(cutAt(office, cut), 6);
    for (let slot = cut + 6; slot < all.length; slot += 5 * hour) assert.ok(isOpen(all, slot));
  });

  test('in the second hour of Monday if an office was cut off at the weekend', () => {
    const slots = delay(office, 3 * week - hour) - hour;
    assert.ok(slots > 9 * hour && slots <= 10 * hour, `${slots}`);
  });

  test('after four days without the nightly job', () => {
    const nightly = when((slot) => slot % day === 0);
    const all = simulate(cutAt(nightly, 5 * week + 1), 6);
    const days = [3.9, 4.1, 6.9].map((after) => isOpen(all, 5 * week + Math.round(after * day)));
    assert.deepEqual(days, [false, true, true]);
  });

  test('within hours for clients that come by chance', async () => {
    assert.ok(delay(await byChance(() => 0.6, 3), tuesday) < 4 * hour);
  });

  test('after a fixed time, without learning, and only once the address was served that long', () => {
    assert.equal(
      delay(() => '0', 30, 6 * slotMs),
      7,
    );
    assert.deepEqual(idleness({ slot: 100, marks: '2111' }, 100, 2 * slotMs), {
      sinceWallMs: 98 * slotMs,
      forMs: 2 * slotMs,
    });
  });
});

describe('what is remembered', () => {
  test('keeps a packet, leaves a gap where nobody looked, and is limited', () => {
    const busy = noted(noted(noted(noTraffic, 10, '1'), 10, '2'), 10, '1');
    assert.deepEqual(noted(busy, 13, '1'), { slot: 13, marks: '2001' });
    assert.equal(noted(noted(busy, 20, '2'), 15 + slotsKept, '1').marks.length, slotsKept);
  });

  test('does not become a silence when the clock is set', () => {
    const traffic: Traffic = { slot: 4 * week, marks: '2'.repeat(3 * week) };
    for (const slot of [0, 4 * week - day, 4 * week + day, 100 * week]) {
      for (const limit of ['auto', 2 * slotMs] as const) {
        assert.equal(idleness(noted(traffic, slot, '1'), slot, limit), null);
      }
    }
  });

  test('is the same on two servers after they have told each other', () => {
    const [a, b] = [
      { slot: 9, marks: '22100' },
      { slot: 11, marks: '01212' },
    ];
    assert.deepEqual(merged(a, b, 10), { slot: 10, marks: '221121' });
    assert.deepEqual(merged(b, a, 10), merged(a, b, 10));
  });
});
