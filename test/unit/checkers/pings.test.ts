/** Tests pings to several hosts as one check. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Names } from '../../../src/system/names.ts';
import { pingHosts, pingWitnesses, repeating } from '../../../src/checkers/pings.ts';

const known: Readonly<Record<string, readonly string[]>> = { two: ['10.0.0.1', '10.0.0.8'] };
const deps = {
  names: new Names(
    () => 0,
    async (name) => known[name] ?? Promise.reject(new Error('not found')),
  ),
  pinger: {
    /** Hosts above .7 never answer, those from .5 to .7 cannot be reached, and the others answer. */
    ping: (addr: string): Promise<string | null> => {
      const last = Number(addr.split('.').at(-1));
      if (last > 7) return new Promise(() => undefined);
      return Promise.resolve(last > 4 ? `cannot send to ${addr}` : null);
    },
  },
};
const { signal } = new AbortController();
const any = (addr: string) => pingHosts(deps, { addr, need: 'any' }, signal);
const all = (addr: string) => pingHosts(deps, { addr, need: 'all' }, signal);

test('any: one answer is enough, and silent hosts are not waited for', async () => {
  assert.equal(await any('10.0.0.8 10.0.0.5 10.0.0.1'), null);
  assert.equal(await any('two 10.0.0.5'), null);
  assert.equal(await any('10.0.0.5 10.0.0.6'), 'cannot send to 10.0.0.5; cannot send to 10.0.0.6');
});

test('all: one host that cannot be reached is a failure', async () => {
  assert.equal(await all('10.0.0.1 10.0.0.2'), null);
  assert.equal(await all('10.0.0.1 10.0.0.5'), 'cannot send to 10.0.0.5');
});

test('a name that was never resolved decides nothing', async () => {
  assert.equal(await any('nowhere 10.0.0.1'), null);
  assert.equal(await any('nowhere 10.0.0.5'), undefined);
  assert.equal(await all('nowhere 10.0.0.1'), undefined);
  assert.equal(await all('nowhere 10.0.0.5'), 'cannot send to 10.0.0.5');
});

test('one witness that answers is enough, even if another one is silent', async () => {
  assert.equal(await pingWitnesses(deps, '10.0.0.8 10.0.0.1', signal), null);
  assert.equal(
    await pingWitnesses(deps, '10.0.0.5 nowhere', signal),
    'no witness answers (cannot send to 10.0.0.5; the name nowhere is not resolved yet)',
  );
});

test('a lost packet is no failure, and silence is one', async () => {
  let sent = 0;
  const lossy = (lost: number) =>
    repeating({
      ping: async (addr, limit) => {
        if ((sent += 1) > lost) return null;
        await once(limit, 'abort');
        return `${addr} does not answer`;
      },
    });
  const limit = new AbortController();
  const keepAlive = setInterval(() => sent > 5 && limit.abort(), 50);
  assert.equal(await lossy(2).ping('10.0.0.1', signal), null);
  assert.equal(await lossy(Infinity).ping('10.0.0.1', limit.signal), '10.0.0.1 does not answer');
  clearInterval(keepAlive);
});
