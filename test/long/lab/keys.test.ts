/** Tests the renewal of keys and the replacement of a server beside a mirror that is being written to. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { KeysStatus } from '../../../src/contract/answers/keys.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { pidOf } from '../../../src/lab/tool.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const pki = '/etc/holdfast/pki';

/** Puts the keys on a file system of their own, which can lose what was not synced. */
const mountKeys = `image=/var/lib/holdfast/keys.image
  [ -e $image ] || mkfs.ext4 -q -d ${pki} $image 8M
  mount -o loop,noauto_da_alloc,commit=600 $image ${pki}`;

const fileOf = (host: Host, name: string): string =>
  readFileSync(`/proc/${pidOf(host.process)}/root${pki}/${name}`, 'utf8');
const keysOf = (host: Host): number => fileOf(host, 'members').match(/^server s2 /gm)?.length ?? 0;
const stepOf = (host: Host): number =>
  Number(/"step":(\d+)/.exec(fileOf(host, 'cluster.secret'))?.[1]) % 3;

describe('the keys of a cluster with a mirror', { skip, timeout: 900_000 }, () => {
  let pair: Pair;
  const keys = async (host: Host, verb: string): Promise<KeysStatus> =>
    JSON.parse(await pair.cluster.cli(host, ['cluster', 'keys', verb, '--json']));
  const primary = async (): Promise<Host> =>
    (await pair.shown(pair.a)) === 'PRIM Ready' ? pair.a : pair.b;
  const confirmed = (host: Host) =>
    eventually(
      'all to confirm the keys',
      async () => (await keys(host, 'list')).pending.length === 0 || null,
      60_000,
    );

  before(async () => {
    pair = await Pair.up({
      more: ['spare'],
      edit: (xml) => setMacros(xml, { TIMING: 'vm' }),
      mount: async (_pair, host) => {
        await host.keep(dir);
        await host.exec(['sh', '-ec', mountKeys]);
      },
    });
    await pair.ready();
  });
  after(async () => pair?.down());

  test('a renewal moves nothing, and the new keys carry a takeover', async () => {
    const { a, b } = pair;
    await confirmed(a);
    const [former, { pair: roles }] = [await keys(a, 'list'), await pair.status(a)];
    const writer = await pair.writer(a);
    const present = await keys(b, 'renew');
    assert.deepEqual(present.pending, []);
    const all = [former, present].flatMap(({ members }) => members.flatMap((one) => one.keys));
    assert.equal(new Set(all).size, 6);
    await delay(3000);
    await pair.goesOn(writer);
    assert.deepEqual((await pair.status(a)).pair?.record, roles?.record, await pair.stories());
    await a.power();
    await pair.becomes(b, 'ALONE Ready');
    await pair.assertWritten(b, writer.last());
    await pair.boot(a);
    await pair.settled();
  });

  const moments: Record<string, (former: { a: string; b: string }) => boolean> = {
    'the next keys are listed': () => keysOf(pair.a) === 2,
    'one server has its new key': ({ a }) => fileOf(pair.a, 'node.crt') !== a,
    'both have their new keys': ({ b }) => fileOf(pair.b, 'node.crt') !== b,
    'the former keys are retired': ({ b }) =>
      fileOf(pair.b, 'node.crt') !== b && keysOf(pair.a) === 1,
    'the heartbeats change their key': () => stepOf(pair.a) === 2,
  };
  for (const [index, [moment, hasCome]] of Object.entries(moments).entries()) {
    test(`nobody is locked out if all lose their power when ${moment}`, async () => {
      const { a, b } = pair;
      const writer = await pair.writer(await primary(), `log${index}`);
      const shutdown = ['xfs_io', '-x', '-c', 'shutdown', pki];
      const former = { a: fileOf(a, 'node.crt'), b: fileOf(b, 'node.crt') };
      let hasEnded = false;
      const renewal = keys(a, 'renew')
        .catch(String)
        .finally(() => (hasEnded = true));
      for (; !hasCome(former); await delay(1)) {
        if (hasEnded) assert.fail(`the moment did not come: ${JSON.stringify(await renewal)}`);
      }
      for (const host of [a, b]) host.kill(/agent\.js/, 'SIGSTOP');
      pair.stopWitness();
      for (const host of [a, b]) await host.exec(shutdown);
      await Promise.all([a.power(), b.power(), renewal]);
      await pair.startWitness();
      await Promise.all([pair.boot(a), pair.boot(b)]);
      await pair.cluster.connected();
      await pair.settled();
      await pair.assertWritten(await primary(), writer.last(), `log${index}`);
      assert.deepEqual((await keys(b, 'renew')).pending, []);
    });
  }

  test('a replaced server that still runs is shut out, and cannot take over', async () => {
    const { a, b, cluster } = pair;
    if ((await primary()) === b) await cluster.cli(b, ['swap', module]);
    await pair.becomes(a, 'PRIM Ready');
    const writer = await pair.writer(a, 'last');
    const spare = pair.lab.host('spare');
    const { token } = await cluster.client(a).issueToken({ replaces: b.name });
    await cluster.cli(spare, ['cluster', 'join', a.address(), '--token', token, '--node', b.name]);
    await cluster.startAgent(spare);
    await confirmed(a);
    await pair.becomes(a, 'ALONE Ready');
    await pair.goesOn(writer);
    await pair.becomes(b, 'STOP NotReady');
    const { pending } = await keys(b, 'list');
    assert.match(pending.join('\n'), /^s1 has not confirmed.*\nw1 has not confirmed/);
  });
});
