/**
 * Tests files that are changed while no engine is running: two real engines must notice the changes
 * and agree again.
 */
import assert from 'node:assert/strict';
import { cp, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  settled,
  treeOf,
  until,
  type World,
} from '../../support/native/replica-engine.ts';

const quarantine = '.holdfast-quarantine';

/** Creates a pair with the same files on both sides. The file `big` is never changed. */
async function makePair(world: World): Promise<{ a: Engine; b: Engine }> {
  const [a, b] = [await Engine.start(world, 'a'), await Engine.start(world, 'b')];
  await b.open({ role: 'second' });
  await a.open({ role: 'prim' });
  await a.run(`cd ${a.dir}; mkdir logs old; head -c 8388608 /dev/urandom >big; ln big logs/same
    for f in orders kept moved gone mode logs/today old/year; do echo "$f as it was" >$f; done; sync big`);
  await settled(a, b);
  return { a, b };
}

function inPair(name: string, body: (a: Engine, b: Engine) => Promise<void>): void {
  test(name, { skip: cannotRun, timeout: 90_000 }, async () => {
    const world = await makeWorld();
    try {
      const { a, b } = await makePair(world);
      await body(a, b);
    } finally {
      await endWorld(world);
    }
  });
}

/** Changes files as clean-up jobs, backups and administrators do on a stopped server. */
const meddle = (engine: Engine): Promise<string> =>
  engine.run(`cd ${engine.dir}; : >orders
    cp -p kept ../kept; printf 'KEPT' | dd of=kept conv=notrunc 2>/dev/null; touch -r ../kept kept
    mv moved logs/moved; rm gone; chmod 600 mode; ln mode logs/link; mv old ../old
    mv logs/today logs/today.1; echo fresh >logs/today; mkdir new; echo new >new/file`);

async function inSync(prim: Engine, times = 1): Promise<void> {
  await until(
    'the copy is in sync',
    async () => prim.events.filter(({ name }) => name === 'insync').length >= times,
    60_000,
  );
}

/** Checks that both directories are equal, except for the quarantine. */
async function assertEqual(prim: Engine, second: Engine): Promise<void> {
  await settled(prim, second);
  const [here, there] = await Promise.all([prim, second].map((engine) => treeOf(engine.seen)));
  const copied = Object.entries(there ?? {}).filter(([path]) => !path.startsWith(quarantine));
  assert.deepEqual(Object.fromEntries(copied), { ...here });
}

const meanwhile = (engine: Engine) =>
  engine.events.findLast(({ name }) => name === 'changed_meanwhile')?.values;

inPair(
  'on a stopped secondary: all is as the primary has it, and nothing else is sent',
  async (a, b) => {
    const before = await treeOf(a.seen);
    await b.request('close');
    await meddle(b);
    await b.open({ role: 'second' });
    await inSync(a);
    await assertEqual(a, b);
    assert.deepEqual(await treeOf(a.seen), before);
    assert.equal(meanwhile(b)?.['role'], 'second');
    const done = a.events.findLast(({ values }) => values['state'] === 'done')?.values;
    assert.equal(done?.['kind'], 'dirty');
    assert.ok(Number(done['read']) < 1 << 20, `${done['read']} bytes read`);
    // The files that the secondary had created are in quarantine, and those that were moved out of
    // the directory are untouched.
    const kept = await b.run(`cat $(find ${b.dir}/${quarantine} -path '*new/file')`);
    assert.equal(kept, 'new\n');
    await a.run(`echo later >>${a.dir}/old/year; sync ${a.dir}/old/year`);
    assert.equal(await b.run(`cat ${b.dir}/../old/year`), 'old/year as it was\n');
  },
);

inPair('unchanged, it follows at once, also after a change of roles', async (a, b) => {
  await b.request('close');
  await b.open({ role: 'second' });
  await settled(a, b);
  await a.request('close');
  await b.request('close', { follows: 1 });
  await assert.rejects(b.run(`echo x >${b.dir}/orders`), /Read-only/);
  await b.open({ role: 'prim', epoch: 2 });
  await a.open({ role: 'second', epoch: 2 });
  await b.run(`echo x >${b.dir}/orders; sync ${b.dir}/orders`);
  await assertEqual(b, a);
  await a.request('close');
  await a.run(`echo plain >${a.dir}/orders`);
  for (const engine of [a, b]) {
    assert.equal(meanwhile(engine), undefined);
    assert.ok(!engine.events.some(({ name }) => name === 'resync'));
  }
});

inPair('on a primary while both were stopped: its peer gets the changes', async (a, b) => {
  await b.request('close');
  await a.request('close');
  await meddle(a);
  // The other copy was changed as well. The files of the primary take precedence.
  await b.run(`echo other >${b.dir}/kept`);
  await a.open({ role: 'prim', epoch: 2 });
  await b.open({ role: 'second', epoch: 2 });
  await inSync(a);
  await assertEqual(a, b);
  assert.equal(await b.run(`cat ${b.dir}/new/file`), 'new\n');
  assert.match(await b.run(`cat ${b.dir}/kept`), /^KEPT/);
  assert.equal(meanwhile(a)?.['role'], 'prim');
});

inPair('on a former secondary that becomes primary: its peer gets them', async (a, b) => {
  await a.request('close');
  await b.request('close');
  await meddle(b);
  await b.open({ role: 'prim', epoch: 2 });
  await a.open({ role: 'second', epoch: 2 });
  await inSync(b);
  await assertEqual(b, a);
  assert.equal(await a.run(`cat ${a.dir}/new/file`), 'new\n');
  const done = b.events.findLast(({ values }) => values['state'] === 'done')?.values;
  assert.equal(done?.['kind'], 'dirty');
});

inPair('after a crash, by a rescue system', async (a, b) => {
  await b.killBoth();
  // Waits so long that the changes are clearly newer than anything the engine has done.
  await new Promise((done) => setTimeout(done, 2500));
  await b.run(`umount -l ${b.dir}`);
  await meddle(b);
  await b.launch();
  await b.open({ role: 'second' });
  await inSync(a);
  await assertEqual(a, b);
});

inPair('the state folder comes out of an older backup', async (a, b) => {
  await b.request('close');
  const backup = join(b.state, '../backup');
  await cp(b.state, backup, { recursive: true });
  await b.open({ role: 'second' });
  await a.run(`cd ${a.dir}; echo later >orders; rm gone; echo more >logs/more; sync orders`);
  await settled(a, b);
  await b.request('close');
  await b.run(`: >${b.dir}/kept`);
  await rm(b.state, { recursive: true });
  await cp(backup, b.state, { recursive: true });
  await b.open({ role: 'second' });
  await inSync(a);
  await assertEqual(a, b);
});

inPair('the worker is killed before the source has heard of it', async (a, b) => {
  await a.request('cut', { ms: 1500 });
  await b.request('close');
  await meddle(b);
  await b.open({ role: 'second' });
  await b.killWorker();
  await inSync(a);
  await assertEqual(a, b);
  assert.ok((await readdir(b.seen)).includes(quarantine));
});
