/** Tests that a directory is served or read-only, and what becomes of writes that bypass the engine nevertheless. */
import assert from 'node:assert/strict';
import { appendFile, mkdir, open, readFile, writeFile } from 'node:fs/promises';
import { describe, test } from 'node:test';
import {
  listQuarantine,
  purgeQuarantine,
  realDirectory,
  restoreQuarantine,
} from '../../../src/agent/mirror/quarantine/quarantine.ts';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  settled,
  until,
} from '../../support/native/replica-engine.ts';

type Step = (a: Engine, b: Engine) => Promise<unknown>;

/** This process has another mount namespace than the engines, so its `dir` leads past them. */
function inPair(name: string, body: Step, prepare?: Step): void {
  test(name, async () => {
    const world = await makeWorld();
    try {
      const [a, b] = [await Engine.start(world, 'a'), await Engine.start(world, 'b')];
      await prepare?.(a, b);
      await b.open({ role: 'second', watch: 1 });
      await a.open({ role: 'prim', watch: 1 });
      await a.run(`cd ${a.dir}; echo one >orders; sync orders`);
      await settled(a, b);
      await body(a, b);
    } finally {
      await endWorld(world);
    }
  });
}

const refuses = (engine: Engine) =>
  assert.rejects(engine.run(`echo lost >>${engine.dir}/orders`), /Read-only/);
const has = (engine: Engine, file: string, text: string) =>
  until(
    `${file} on ${engine.name}`,
    async () => (await readFile(`${engine.seen}/${file}`, 'utf8').catch(String)) === text,
  );
const hears = (engine: Engine, event: string) =>
  until(event, async () => engine.events.some(({ name }) => name === event));

/** Restores the first folder of the quarantine elsewhere, and returns that place. */
async function rescued(engine: Engine): Promise<string> {
  await hears(engine, 'quarantined');
  const { worker, all } = await engine.status();
  const places = [await realDirectory('db', engine.dir, worker, all['root_fds'])];
  const folder = (await listQuarantine(places))[0]?.folder ?? '';
  const to = `${engine.world.folder}/rescued`;
  await restoreQuarantine(places, { module: 'db', folder, paths: [], to });
  await purgeQuarantine('db', places, folder);
  return to;
}

describe('the guard of a directory', { skip: cannotRun, concurrency: 3, timeout: 180_000 }, () => {
  const stays: Step = async (a) => {
    const mounts = `awk '$5 == "${a.dir}" { print $1 }' /proc/self/mountinfo`;
    const guard = (await a.run(mounts)).split('\n').at(-3);
    await a.request('close', { guard: 1 });
    await refuses(a);
    // The kernel would not reuse the id of a guard that is held open.
    const held = await open(a.seen);
    await assert.rejects(a.open({ role: 'prim', set: 'f'.repeat(32) }));
    await refuses(a);
    await a.open({ role: 'prim', epoch: 2 });
    await a.killBoth();
    await a.launch();
    await a.open({ role: 'prim', epoch: 3 });
    await a.run(`cd ${a.dir}; cp /bin/true program; ./program`);
    assert.equal((await a.run(mounts)).split('\n').at(-3), guard);
    await held.close();
    await a.request('close');
    await a.run(`echo plain >>${a.dir}/orders`);
  };
  inPair('it outlasts a role, a refusal and a crash', stays);
  inPair('the same on a mount point', stays, (a) => a.run(`mount --bind ${a.dir} ${a.dir}`));

  inPair('it lies beneath the served mount', async (a) => {
    // In a copy of the namespace, the engine cannot put a missing guard back in time.
    const write = `unshare -m sh -ec 'umount ${a.dir}; echo lost >>${a.dir}/orders'`;
    await assert.rejects(a.run(write), /Read-only/);
  });

  inPair(
    'it stays if a busy served mount is detached, and returns if it is unmounted',
    async (a, b) => {
      await b.run(`umount -l ${b.dir}; echo stray >>${b.dir}/orders || true`);
      await until('the guard', async () =>
        b.events.some(({ values }) => values['text']?.includes('read-only again')),
      );
      await refuses(b);
      await has(b, 'orders', 'one\n');
      const held = await open(a.seen);
      await a.run(`umount -l ${a.dir}`);
      await hears(a, 'unmounted');
      await held.close();
      await a.request('close', { guard: 1 });
      await refuses(a);
    },
  );

  inPair('writes past a primary reach its peer, also after the death of a worker', async (a, b) => {
    await mkdir(`${a.dir}/new`);
    await writeFile(`${a.dir}/new/file`, 'new\n');
    await has(b, 'new/file', 'new\n');
    await appendFile(`${a.dir}/orders`, 'two\n');
    await a.killWorker();
    await has(b, 'orders', 'one\ntwo\n');
    await until('no doubts', async () => (await a.status()).all['bypassed'] === '0');
  });

  inPair(
    'writes past a secondary are rolled back, and kept in the quarantine',
    async (_, b) => {
      await b.request('close', { guard: 1 });
      await b.open({ role: 'second', watch: 1 });
      await appendFile(`${b.dir}/orders`, 'stray\n');
      assert.equal(await readFile(`${await rescued(b)}/orders`, 'utf8'), 'one\nstray\n');
      await has(b, 'orders', 'one\n');
    },
    (_, b) => b.run(`mount --bind ${b.dir} ${b.dir}`),
  );

  inPair(
    'a rollback keeps small files whole, and the overwritten parts of large ones',
    async (a, b) => {
      await a.run(`cd ${a.dir}; seq 100000 >small; truncate -s 65M large; echo 1 >gone; sync gone`);
      await settled(a, b);
      await b.request('close');
      await a.request('alone', { epoch: 2 });
      await a.run(`cd ${a.dir}; rm gone; echo two >>orders`);
      await b.run(`cd ${b.dir}; touch orders; echo 2 >>gone
      for f in small large; do echo mine | dd of=$f seek=500 conv=notrunc; done; cp small large gone ..`);
      await b.open({ role: 'second' });
      const to = await rescued(b);
      // The copy of `large` is whole if the file system can share blocks. `orders` has lost nothing.
      assert.match(await b.run(`ls ${to}`), /^gone\nlarge(\.partial)?\nsmall\n$/);
      await b.run(`for f in small large gone; do cmp ${to}/$f* ${b.dir}/../$f || exit; done`);
    },
  );
});
