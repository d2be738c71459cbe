/** Wrong passwords: how long they make whom wait, and what they cost. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { Delays } from '../../../src/console/delays.ts';
import { Passwords } from '../../../src/console/password.ts';

const hour = 3600_000;

/** Tries wrong passwords as often as possible for a time. Returns how many were looked at. */
function guess(delays: Delays, ms: number, next: (attempt: number) => readonly [string, string]) {
  let guesses = 0;
  for (let now = 0; now < ms; now += 10_000) {
    try {
      delays.attempt(...next(guesses), now);
      guesses += 1;
    } catch {
      // Too early.
    }
  }
  return guesses;
}

describe('delays', () => {
  test('strangers can neither guess a password nor lock its owner out', () => {
    const delays = new Delays();
    delays.welcome('anna', '10.0.0.1');
    const guesses = guess(delays, 24 * hour, (attempt) => ['anna', `10.1.0.${attempt}`]);
    assert.ok(guesses < 120, `${guesses}`);
    assert.throws(() => delays.attempt('anna', '10.9.9.9', 24 * hour), { code: 'HF-LOGIN-003' });
    const own = delays.attempt('anna', '10.0.0.1', 24 * hour);
    assert.equal(own.isUsual, true);
  });

  test('one address cannot try many names', () => {
    const delays = new Delays();
    const guesses = guess(delays, 24 * hour, (attempt) => [`name${attempt}`, `fd00::${attempt}`]);
    assert.ok(guesses < 140, `${guesses}`);
    delays.attempt('anna', 'fd00:0:0:1::1', 24 * hour);
  });

  test('somebody who mistypes waits for seconds, and only after some attempts', () => {
    const delays = new Delays();
    const waits = (now: number): number => {
      try {
        delays.attempt('anna', '10.0.0.1', now);
        return 0;
      } catch (error) {
        return (error as { seconds: number }).seconds;
      }
    };
    assert.deepEqual([1, 2, 3, 4, 5, 6].map(waits), [0, 0, 0, 0, 0, 1]);
    assert.equal(waits(2000), 0);
    assert.equal(waits(2001), 2);
  });

  test('an attempt that was not looked at leaves the others counted, however long the process runs', () => {
    const delays = new Delays();
    const now = 2 * hour;
    const attempt = () => delays.attempt('anna', '10.0.0.1', now);
    for (let count = 0; count < 4; count += 1) attempt();
    attempt().undo();
    attempt();
    assert.throws(attempt, { code: 'HF-LOGIN-003' });
    // Attempts with other names that were taken back do not displace this count.
    for (let other = 0; other < 5000; other += 1) {
      delays.attempt(`name${other}`, `10.1.${other >> 8}.${other & 255}`, now).undo();
    }
    assert.throws(attempt, { code: 'HF-LOGIN-003' });
  });

  test('right passwords do not count', () => {
    const delays = new Delays();
    for (let now = 0; now < 100; now += 1) delays.attempt('anna', '10.0.0.1', now).undo();
  });
});

describe('passwords', () => {
  test('an unknown name costs as much as a wrong password', async () => {
    const passwords = new Passwords();
    const stored = await passwords.hash('correct horse battery');
    const costOf = async (hash: string | null): Promise<number> => {
      const before = process.cpuUsage();
      assert.equal(await passwords.matches('wrong', hash, false), false);
      const { user, system } = process.cpuUsage(before);
      return user + system;
    };
    // It is the same calculation. A factor of four leaves room for everything else on this machine.
    const [known, unknown] = [await costOf(stored), await costOf(null)];
    assert.ok(unknown > known / 4 && known > unknown / 4, `${known} ${unknown}`);
    assert.equal(await passwords.matches('correct horse battery', stored, false), true);
  });

  test('few may wait for their turn, and those who are known come first', async () => {
    const passwords = new Passwords();
    const stored = `scrypt$4$${'A'.repeat(22)}$${'A'.repeat(43)}`;
    const order: string[] = [];
    const ask = (isUsual: boolean): Promise<unknown> =>
      passwords.matches('x', stored, isUsual).then(() => order.push(isUsual ? 'known' : 'other'));
    // The first one is calculated at once, and eight can wait.
    const others = Array.from({ length: 9 }, () => ask(false));
    await assert.rejects(ask(false), { code: 'HF-LOGIN-004' });
    await Promise.all([...others, ask(true)]);
    assert.equal(order.indexOf('known'), 1);
  });
});
