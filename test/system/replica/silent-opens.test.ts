/** Tests that the kernel opens files without the engine, and that removed files still live exactly as long as they are open. */
import assert from 'node:assert/strict';
import { closeSync, openSync, readFileSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, until } from '../../support/replica/pair.ts';

describe('opens without a request', { skip: cannotRun, timeout: 240_000 }, () => {
  let ground: Ground;
  let duo: Duo;
  before(async () => {
    ground = await Ground.make();
    duo = await Duo.start(ground);
  });
  after(async () => {
    await duo.end();
    await ground.end();
  });

  const figure = async (name: string) => Number((await duo.prim.status()).all[name]);

  test('a cached file is read without the engine', async () => {
    const path = `${duo.prim.seen}/cached`;
    await duo.sh(duo.prim, 'echo plum >cached; cat cached cached');
    const requests = await figure('requests');
    for (let count = 0; count < 200; count++) assert.equal(readFileSync(path, 'utf8'), 'plum\n');
    assert.ok((await figure('requests')) - requests < 10);
  });

  test('opens need a request if the kernel may be old and the engine is no I/O flusher', async (t) => {
    const old = await Duo.make(ground);
    t.after(() => old.end());
    await old.prim.launch(['setpriv', '--bounding-set=-sys_resource', 'setarch', '--uname-2.6']);
    await old.secondReturns();
    await old.openPrim();
    await old.sh(old.prim, 'echo plum >cached; cat cached');
    const requests = await old.figure(old.prim, 'requests');
    for (let count = 0; count < 200; count++) readFileSync(`${old.prim.seen}/cached`);
    assert.ok((await old.figure(old.prim, 'requests')) - requests >= 200);
  });

  test('an open file without a name survives the worker, and is released at its last close', async () => {
    const path = `${duo.prim.seen}/removed`;
    await duo.sh(duo.prim, 'echo plum >removed');
    const kept = await figure('kept');
    const fd = openSync(path, 'r+');
    unlinkSync(path);
    await duo.prim.kill('worker');
    writeSync(fd, 'pear', 8192);
    const text = Buffer.alloc(4);
    readSync(fd, text, 0, 4, 0);
    assert.equal(String(text), 'plum');
    assert.equal(await figure('kept'), kept + 1);
    closeSync(fd);
    await until('the release', async () => (await figure('kept')) === kept);
  });

  test('files that are removed while workers die are all released', async () => {
    const kept = await figure('kept');
    const churn = duo.sh(
      duo.prim,
      'until [ -e stop ]; do touch $(seq -f many%g 200) && rm many* || exit; done',
    );
    for (let count = 0; count < 4; count++) await duo.prim.kill('worker');
    await duo.sh(duo.prim, 'touch stop');
    await churn;
    await until('the releases', async () => (await figure('kept')) === kept);
  });
});
