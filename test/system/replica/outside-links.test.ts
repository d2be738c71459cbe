/** Tests files with hard links that only one server has, as `cp -al` and `pg_upgrade --link` leave them. */
import assert from 'node:assert/strict';
import { link, open, readFile } from 'node:fs/promises';
import { describe, test } from 'node:test';
import { lookAtDirectories } from '../../../src/native/replica.ts';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  until,
} from '../../support/native/replica-engine.ts';

const skip = ['=cache', '.*\\.tmp'];
const fill =
  'mkdir cache sub; for f in log table twin old draft; do echo $f >$f; done; ln twin sub/twin; ln -s log symlink';
const backUp = 'cp -al . ../backup';

const sh = (engine: Engine, script: string) => engine.run(`set -e; cd ${engine.dir}; ${script}`);
const heard = (engine: Engine, event: string) =>
  engine.events.filter(({ name }) => name === event).map(({ values }) => values);
const inSync = (prim: Engine) =>
  until(
    'the copy is in sync',
    async () => (await prim.status()).all['peer_copy'] === 'in_sync',
    60_000,
  );

function inWorld(name: string, body: (a: Engine, b: Engine) => Promise<void>): void {
  test(name, async (t) => {
    const world = await makeWorld();
    t.after(() => endWorld(world));
    const [a, b] = [await Engine.start(world, 'a'), await Engine.start(world, 'b')];
    await sh(a, fill);
    await body(a, b);
  });
}

async function start(prim: Engine, second: Engine, more = {}): Promise<void> {
  await second.open({ role: 'second', skip, ...more });
  await prim.open({ role: 'prim', skip, ...more });
  await inSync(prim);
}

async function swap(prim: Engine, second: Engine): Promise<void> {
  for (const engine of [prim, second]) await engine.request('close', { follows: 1 });
  await start(second, prim, { epoch: 5 });
}

/** Runs a script in the directory of a secondary while it is stopped, and another on its primary. */
async function whileAway(
  prim: Engine,
  second: Engine,
  script: string,
  meanwhile = ':',
): Promise<void> {
  await second.request('close');
  await prim.request('alone', { epoch: 2 });
  await sh(second, script);
  await sh(prim, meanwhile);
  await second.open({ role: 'second', epoch: 2, skip });
  await inSync(prim);
}

async function assertEqual(prim: Engine, second: Engine): Promise<void> {
  const before = heard(prim, 'verified').length;
  const hasFailed = async () => (await second.status()).all['state'] === 'failed';
  // A secondary that has failed cannot be compared.
  await prim.request('verify').catch(() => undefined);
  await until('the comparison', async () => heard(prim, 'verified').length > before || hasFailed());
  const result = heard(prim, 'verified')[before];
  assert.deepEqual([result?.['error'], result?.['differences']], ['0', '0'], 'the copies differ');
}

/** Takes names from the files of `fill` in every way, and goes on writing to them. */
async function assertWorks(prim: Engine, second: Engine): Promise<void> {
  await sh(
    prim,
    `exec 7>>log 8>>old; rm log symlink; echo new >new; mv new old; echo lost >&7; echo lost >&8
    rm twin; echo 2 >>sub/twin
    ln table table2; rm table; echo 2 >>table2
    mkdir -p cache; touch final; mv draft cache; echo 2 >>cache/draft; mv cache/draft final`,
  );
  await assertEqual(prim, second);
  assert.equal(
    await sh(second, 'cat old sub/twin table2 final | xargs'),
    'new twin 2 table 2 draft 2\n',
    'a write is missing',
  );
  await sh(
    prim,
    'exec 7>>sub/twin 8>>table2; rm sub/twin table2 final; echo lost >&7; echo lost >&8',
  );
  await assertEqual(prim, second);
  // The secondary no longer has the removed files open after this.
  await second.killWorker();
  await inSync(prim);
  await assertEqual(prim, second);
}

describe('hard links outside a replicated directory', { skip: cannotRun, timeout: 300_000 }, () => {
  inWorld('they work if they were made before the first start', async (a, b) => {
    await sh(a, backUp);
    await start(a, b);
    await assertWorks(a, b);
    assert.equal(await sh(a, 'cat ../backup/log'), 'log\nlost\n');
    assert.match(JSON.stringify(heard(a, 'warning')), /\(6 in all\) have hard links/);
  });

  inWorld('they work if they were made on both stopped servers', async (a, b) => {
    await start(a, b);
    assert.doesNotMatch(JSON.stringify(a.events), /hard links/);
    for (const engine of [a, b]) {
      await engine.request('close');
      await sh(engine, backUp);
    }
    await start(a, b, { epoch: 2 });
    await assertWorks(a, b);
  });

  inWorld('a secondary that has them resynchronises and takes over', async (a, b) => {
    await sh(a, 'touch gone moved late');
    await start(a, b);
    await whileAway(a, b, backUp, 'rm gone; mv moved sub; ln table extra');
    await sh(a, 'rm extra late');
    await swap(a, b);
    await assertWorks(b, a);
  });

  inWorld('they may come and go while the mirror runs', async (a, b) => {
    await sh(a, backUp);
    await start(a, b);
    await sh(a, 'cd ../backup; rm twin sub/twin table; ln log log2');
    await assertWorks(a, b);
  });

  inWorld(
    'a killed worker loses neither the counts nor a removed file that is open',
    async (a, b) => {
      await sh(a, `echo held >held; ${backUp}`);
      await start(a, b);
      const held = await open(`${a.seen}/held`);
      await sh(a, 'ln log extra; rm held ../backup/held');
      await a.killWorker();
      assert.equal(await held.readFile('utf8'), 'held\n');
      await held.close();
      await inSync(a);
      await sh(a, 'rm extra');
      await assertWorks(a, b);
    },
  );

  inWorld('a name that was made past the primary is counted', async (a, b) => {
    await sh(a, backUp);
    await start(a, b, { watch: 1 });
    await link(`${a.dir}/log`, `${a.dir}/sub/past`);
    const past = () => readFile(`${b.seen}/sub/past`, 'utf8').catch(String);
    await until('the new name on b', async () => (await past()) === 'log\n');
    await sh(a, 'rm log; echo 2 >>sub/past');
    await until('the write on b', async () => (await past()) === 'log\n2\n');
  });

  inWorld('a file is replicated if one of its names is', async (a, b) => {
    await sh(a, 'ln log old twin table cache; ln table sub/table.tmp');
    await start(a, b);
    await sh(
      a,
      `rm cache/twin; touch cache/new new.tmp; mv cache/new cache/table; mv new.tmp sub/table.tmp`,
    );
    await assertWorks(a, b);
    assert.equal(await sh(a, 'echo 3 >>cache/log; mv cache/log back; cat back'), 'log\nlost\n3\n');
    await assertEqual(a, b);
    assert.equal(await sh(b, 'cat back'), 'log\nlost\n3\n');
  });

  inWorld('links between two replicated directories prevent only the first start', async (a) => {
    const dir = [a.dir, `${a.dir}2`];
    await sh(a, 'mkdir ../dir2; ln log ../dir2/same');
    const message = /dir\/log and \S+dir2\/same are hard links/;
    assert.match((await lookAtDirectories(a.state, dir, false, true))?.text ?? '', message);
    await assert.rejects(a.open({ role: 'prim', dir }), { code: 'HF-MIRROR-056', message });
    await assert.rejects(a.open({ role: 'prim', dir }), { code: 'HF-MIRROR-056' });
    await sh(a, 'rm ../dir2/same');
    await a.open({ role: 'prim', dir });
    await a.request('close');
    await sh(a, 'ln log ../dir2/same');
    assert.equal(await lookAtDirectories(a.state, dir, false, true), null);
    await a.open({ role: 'prim', epoch: 2, dir });
    assert.match(JSON.stringify(heard(a, 'warning')), /\(2 in all\) have hard links/);
  });
});
