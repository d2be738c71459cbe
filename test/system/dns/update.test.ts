/** Tests updates against Debian's named. What they did is read with dig. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test, type TestContext } from 'node:test';
import type { DnsConfig } from '../../../src/config/dns-model.ts';
import type { Claim } from '../../../src/dns/claim.ts';
import { type DnsRules, dnsRules } from '../../../src/dns/rules.ts';
import { checkAccess, pointNames } from '../../../src/dns/update.ts';
import { eventually } from '../../support/module/helpers.ts';
import { type Carry, isUpdate, line } from '../../support/dns/line.ts';
import { freePort, keygen, type Named, startNamed, zone } from '../../support/dns/named.ts';

let named: Named;
before(async () => {
  named = await startNamed();
});
after(() => named.end());

const { signal } = new AbortController();
const atDb1 = ['7 A 192.0.2.1', '7 AAAA 2001:db8::1'];
const atDb2 = ['7 A 198.51.100.2'];

function claim(node: string, epoch: number, change: Partial<Claim> = {}): Claim {
  const term = { incarnation: 1, epoch, sinceS: 1000, forced: false };
  return { cluster: 'c1', module: 'db', node, ...term, ...change };
}

const point = (labels: string, own: Claim, change: Partial<DnsConfig> = {}, rules = dnsRules) =>
  pointNames(named.config(labels, change), own, signal, rules);

const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'confirmed',
    (error: { code?: unknown }) => error.code,
  );

test('one update deletes and adds the addresses of all names, and leaves other types alone', async (t) => {
  let updates = 0;
  const port = await line(t, named.port, (request, pass) => {
    if (isUpdate(request)) updates++;
    return pass();
  });
  assert.equal((await point('old new', claim('db1', 1), { port })).changed, true);
  assert.deepEqual(await named.records('old'), [`300 MX 10 ns.${zone}.`, ...atDb1]);
  assert.deepEqual(await named.records('new'), atDb1);
  assert.equal((await point('old new', claim('db1', 1), { port })).changed, false);
  assert.equal(updates, 1);
  await point('old new', claim('db2', 2));
  assert.deepEqual(await named.records('new'), atDb2, 'the AAAA record of db1 is gone, too');
  assert.deepEqual(await named.records('_holdfast.new'), [
    '7 TXT "v=holdfast1" "cluster=c1" "module=db" "node=db2" "incarnation=1" "epoch=2" "since=1000" "forced=0"',
  ]);
  await point('new', claim('db2', 2), { ttlS: 0 });
  assert.deepEqual(await named.records('new'), ['0 A 198.51.100.2']);
});

test('keys of other algorithms work, and a wildcard is not mistaken for records of the name', async () => {
  await point('db.wild', claim('db1', 1), { keyFile: join(named.dir, 'short.key') });
  await point('db.wild', claim('db2', 2), { keyFile: join(named.dir, 'long.key') });
  assert.deepEqual(await named.records('db.wild'), atDb2);
});

test('a wrong key changes nothing, and the error says what is wrong with it', async () => {
  const keyFile = join(named.dir, 'wrong.key');
  for (const [name, message] of [
    ['holdfast', /"holdfast": the secret differs/],
    ['unknown', /"unknown": it knows no key/],
  ] as const) {
    writeFileSync(keyFile, keygen(name));
    const wanted = { code: 'HF-DNS-003', message };
    await assert.rejects(point('keyed', claim('db1', 1), { keyFile }), wanted);
    await assert.rejects(checkAccess(named.config('keyed', { keyFile }), signal), wanted);
  }
  await assert.rejects(
    point('keyed', claim('db1', 1), { keyFile: join(named.dir, 'reader.key') }),
    {
      code: 'HF-DNS-005',
      message: /refuses the update of example.test: .*REFUSED/,
    },
  );
  assert.deepEqual(await named.records('keyed'), []);
});

test('a wrong clock is named as the reason', async (t) => {
  const later = Date.now() + 3_600_000;
  t.mock.method(Date, 'now', () => later);
  await assert.rejects(point('timed', claim('db1', 1)), /the clocks differ/);
});

test('names that an update could not move are never reported as confirmed', async () => {
  assert.equal(await codeOf(point('beside alias', claim('db1', 1))), 'HF-DNS-008');
  assert.deepEqual(await named.records('beside'), [], 'all names move, or none');
  assert.equal(await codeOf(point('noted', claim('db1', 1))), 'HF-DNS-008');
  await assert.rejects(point('db.away', claim('db1', 1)), /another server is responsible/);
  await assert.rejects(point('db.sub', claim('db1', 1), { zone: `sub.${zone}` }), /NOTAUTH/);
});

test('a server that is away, silent or cuts off is reported, and the next one is tried', async (t) => {
  const own = claim('db1', 1);
  await assert.rejects(point('away1', own, { port: await freePort() }), {
    code: 'HF-DNS-002',
    message: /refuses the connection/,
  });
  const silent = await line(t, named.port, () => new Promise(() => undefined));
  await assert.rejects(point('away1', own, { port: silent, timeoutMs: 100 }), /silent for 0.1 s/);
  const rude = await line(t, named.port, async () => null);
  await assert.rejects(point('away1', own, { port: rude }), /has closed the connection/);
  const { server } = await point('away1', own, { servers: ['127.0.0.2', '127.0.0.1'] });
  assert.equal(server, '127.0.0.1');
});

test('an update whose answer is lost is confirmed by the next attempt', async (t) => {
  const port = await line(t, named.port, async (request, pass) => {
    const answer = await pass();
    return isUpdate(request) ? null : answer;
  });
  assert.equal(await codeOf(point('lost', claim('db1', 1), { port })), 'HF-DNS-002');
  assert.equal((await point('lost', claim('db1', 1), { port })).changed, false);
});

test('a new incarnation wins with a lower epoch, and the old one does not come back', async () => {
  await point('anew', claim('db1', 9));
  await point('anew', claim('db2', 1, { incarnation: 2 }));
  await assert.rejects(point('anew', claim('db1', 10)), /epoch 1 of incarnation 2; .* 10 of/);
  assert.deepEqual(await named.records('anew'), atDb2);
  // This is the way out that the error names, for a mirror that has lost all its state.
  named.byHand(`update delete _holdfast.anew.${zone} TXT`);
  await point('anew', claim('db1', 1));
  assert.deepEqual(await named.records('anew'), atDb1);
});

test('a distant copy that missed epochs wins by force, until there is a later primary', async () => {
  const forced = claim('dr1', 3, { incarnation: 0, forced: true, sinceS: 2000 });
  await point('far', claim('db2', 5));
  assert.equal(await codeOf(point('far', { ...forced, forced: false })), 'HF-DNS-006');
  await point('far', forced);
  assert.equal(await codeOf(point('far', claim('db2', 5))), 'HF-DNS-006');
  assert.deepEqual(await named.records('far'), ['7 A 203.0.113.3']);
  await point('far', claim('db1', 4, { incarnation: 2, sinceS: 3000 }));
  assert.equal(await codeOf(point('far', forced)), 'HF-DNS-006');
});

type Scenario = (t: TestContext, label: string, rules: DnsRules) => Promise<void>;

const scenarios: Readonly<Record<keyof DnsRules, Scenario>> = {
  laterClaimStays: async (_t, label, rules) => {
    await point(label, claim('db2', 10));
    assert.equal(await codeOf(point(label, claim('db1', 9), {}, rules)), 'HF-DNS-006');
    assert.equal(await codeOf(point(label, claim('db1', 10), {}, rules)), 'HF-DNS-006');
    assert.deepEqual(await named.records(label), atDb2);
  },
  foreignClaimStays: async (_t, label, rules) => {
    await point(label, claim('db2', 1));
    for (const other of [{ cluster: 'c2' }, { module: 'web' }]) {
      const own = claim('db1', 9, { ...other, forced: true, sinceS: 2000 });
      assert.equal(await codeOf(point(label, own, {}, rules)), 'HF-DNS-007');
    }
    assert.deepEqual(await named.records(label), atDb2);
  },
  // The update of the former primary is on its way while the new one sets the name: first without a claim, then with.
  updateHasPrerequisites: async (t, label, rules) => {
    for (const epoch of [1, 3]) {
      let arrive: (() => void) | null = null;
      const port = await line(t, named.port, async (request, pass) => {
        if (isUpdate(request)) await new Promise<void>((resolve) => (arrive = resolve));
        return pass();
      });
      const late = codeOf(point(label, claim('db1', epoch), { port }, rules));
      const letArrive = await eventually<() => void>(() => arrive, 'the update is on its way');
      await point(label, claim('db2', epoch + 1));
      letArrive();
      assert.equal(await late, 'HF-DNS-006');
      assert.deepEqual(await named.records(label), atDb2);
    }
  },
  // The server refuses the update, and the line turns that into a success in three ways.
  answersAreVerified: async (t, label, rules) => {
    let earlier: Buffer = Buffer.alloc(0);
    const ways: readonly ((answer: Buffer) => Buffer)[] = [
      (answer) => Buffer.from(answer).fill(0, 3, 4),
      (answer) => Buffer.from(answer.subarray(0, 12)).fill(0, 3),
      (answer) => Buffer.concat([answer.subarray(0, 2), earlier.subarray(2)]),
    ];
    for (const change of ways) {
      const carry: Carry = async (request, pass) => {
        const answer = await pass();
        if (isUpdate(request)) return change(answer);
        earlier = answer;
        return answer;
      };
      const to = { port: await line(t, named.port, carry), keyFile: join(named.dir, 'reader.key') };
      assert.equal(await codeOf(point(label, claim('db1', 1), to, rules)), 'HF-DNS-004');
    }
  },
};

describe('safety rules', () => {
  for (const [rule, scenario] of Object.entries(scenarios)) {
    const label = rule.toLowerCase();
    test(rule, (t) => scenario(t, label, dnsRules));
    test(`a planted bug is found: without ${rule}`, async (t) => {
      const planted = scenario(t, `no${label}`, { ...dnsRules, [rule]: false });
      await assert.rejects(planted, { code: 'ERR_ASSERTION', actual: 'confirmed' });
    });
  }
});
