/** Tests how servers merge what they know about keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import {
  entryOf,
  firstState,
  merged,
  nextHeartbeats,
  replacing,
  serialOf,
  server,
  withFoundKey,
  withOrder,
  withSecret,
} from '../../../../src/cluster/keys/state.ts';
import { fc } from '../../../support/random.ts';

const b = server('b');

test('a key that a machine lists for itself never undoes its replacement', () => {
  const first = firstState('0');
  const replaced = withOrder(first, replacing(entryOf(first, b), 'new'), 0);
  const returned = withFoundKey(first, b, 'old');
  for (const state of [merged(replaced, returned, true), merged(returned, replaced, true)]) {
    assert.deepEqual(entryOf(state, b).keys, ['new']);
  }
});

test('an order counts although the clock has been set back', () => {
  const first = firstState('0');
  const before = withOrder(first, replacing(entryOf(first, b), 'one'), 9000);
  const after = withOrder(before, replacing(entryOf(before, b), 'two'), 5);
  assert.deepEqual(entryOf(merged(before, after, true), b).keys, ['two']);
  assert.ok(serialOf(after) > serialOf(before));
});

test('all servers hear each other, however renewals, answers and steps interleave', async () => {
  const action = fc.tuple(fc.nat(9), fc.nat(2), fc.nat(2));
  let steps = 0;
  const holds = fc.property(fc.array(action, { minLength: 300, maxLength: 300 }), (actions) => {
    const first = firstState('0');
    const servers = [0, 1, 2].map(() => ({ state: first, seen: [first, first, first] }));
    for (const [time, [what, from, to]] of actions.entries()) {
      const [one, other] = [servers[from], servers[to]];
      assert.ok(one && other);
      if (what === 0 && to === 0) one.state = withSecret(one.state, `s${time}`, 0);
      else if (what < 7) {
        other.state = merged(other.state, one.state, true);
        one.state = merged(one.state, other.state, true);
        one.seen[to] = other.state;
      } else if (one.seen.every((seen, at) => at === from || isDeepStrictEqual(seen, one.state))) {
        const heartbeats = nextHeartbeats(one.state.heartbeats, one.state.secret.value);
        if (heartbeats !== null) [one.state, steps] = [{ ...one.state, heartbeats }, steps + 1];
      }
      const all = servers.map(({ state }) => state.heartbeats);
      for (const { signing } of all) {
        assert.ok(
          all.every((ear) => [ear.signing, ear.accepted].includes(signing)),
          'a server is not heard',
        );
      }
    }
  });
  await fc.assert(holds, { numRuns: 100, endOnFailure: true });
  assert.ok(steps > 500, `only ${steps} steps were taken`);
});
