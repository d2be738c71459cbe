/** Tests that servers agree about the console, whatever they do and in whichever order they meet. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  type ConsoleState,
  emptyState,
  type InvitationEntry,
  merge,
  type PersonEntry,
  textOf,
  type Versioned,
} from '../../../../src/cluster/users/merge.ts';
import { isLoggedOut } from '../../../../src/cluster/users/logouts.ts';
import { roles } from '../../../../src/api/route.ts';
import { fc } from '../../../support/random.ts';

const low = fc.integer({ min: 0, max: 3 });
const name = fc.constantFrom('anna', 'ole', 'kim', '__proto__');
const versioned = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<Versioned<T>> =>
  fc.record({ version: low, value });
const sorted = <T extends { readonly key: string }>(entry: fc.Arbitrary<T>): fc.Arbitrary<T[]> =>
  fc
    .uniqueArray(entry, { selector: ({ key }) => key, maxLength: 4 })
    .map((list) => list.toSorted((a, b) => (a.key < b.key ? -1 : 1)));

const person: fc.Arbitrary<PersonEntry> = fc.record({
  key: name,
  life: low,
  account: fc.option(
    fc.record({
      rights: versioned(fc.record({ name, role: fc.constantFrom(...roles) })),
      password: versioned(fc.option(fc.constantFrom('one', 'two'))),
      sessions: versioned(low),
    }),
  ),
});
const invitation: fc.Arbitrary<InvitationEntry> = fc.record({
  key: fc.constantFrom('a', 'b', 'c'),
  person: name,
  life: low,
  expiresWallMs: low,
  isUsed: fc.boolean(),
});
const expiries = fc.subarray([...Array(64).keys()], { maxLength: 32 });
const state: fc.Arbitrary<ConsoleState> = fc.record({
  people: sorted(person),
  invitations: sorted(invitation),
  certificate: versioned(fc.option(fc.record({ cert: name, key: name }))),
  oidc: fc.constant(emptyState.oidc),
  readers: sorted(fc.record({ key: name, name, issuedWallMs: low, isWithdrawn: fc.boolean() })),
  logouts: sorted(fc.record({ key: name.map((one) => `session ${one}`), expiries, version: low })),
});

const same = (a: ConsoleState, b: ConsoleState): void => assert.equal(textOf(a), textOf(b));

describe('two copies are merged', () => {
  test('into the same state on both sides', async () => {
    await fc.assert(fc.property(state, state, (a, b) => same(merge(a, b), merge(b, a))));
  });

  test('into the same state in whichever order three servers meet', async () => {
    await fc.assert(
      fc.property(state, state, state, (a, b, c) =>
        same(merge(merge(a, b), c), merge(a, merge(b, c))),
      ),
    );
  });

  test('into nothing new if one of them has been seen before', async () => {
    await fc.assert(
      fc.property(state, state, (a, b) => {
        same(merge(a, a), a);
        same(merge(merge(a, b), b), merge(a, b));
        same(merge(a, emptyState), a);
      }),
    );
  });
});

describe('an old server', () => {
  const find = (people: readonly PersonEntry[], key: string) =>
    people.find((one) => one.key === key);

  test('does not bring back a person who has been removed', async () => {
    await fc.assert(
      fc.property(state, person, (old, { key, life }) => {
        const removed = merge({ ...emptyState, people: [{ key, life, account: null }] }, old);
        const there = find(removed.people, key);
        assert.ok(there?.account === null || (there?.life ?? 0) > life);
      }),
    );
  });

  test('does not revive a session, even if its list overflows', async () => {
    await fc.assert(
      fc.property(state, state, name, (own, old, person) => {
        const { logouts = [] } = merge(own, old);
        for (let expiresWallMs = 0; expiresWallMs < 64; expiresWallMs++) {
          const session = { person, isDisplay: false, expiresWallMs };
          if (isLoggedOut(own.logouts ?? [], session)) assert.ok(isLoggedOut(logouts, session));
        }
        assert.ok(!isLoggedOut(logouts, { person, isDisplay: false, expiresWallMs: 64 }));
      }),
    );
  });

  test('does not revive an invitation that has been used', async () => {
    await fc.assert(
      fc.property(state, invitation, (old, one) => {
        const used = { ...emptyState, invitations: [{ ...one, isUsed: true }] };
        const found = merge(old, used).invitations.find(({ key }) => key === one.key);
        assert.equal(found?.isUsed, true);
      }),
    );
  });
});
