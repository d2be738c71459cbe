/** Tests the gate before `start_prim` on real directories, with a restore that ends at any step. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { RestoreGate } from '../../../src/agent/mirror/restore-gate.ts';
import { carryOutStep, skippedBy } from '../../../src/backup/restore-files.ts';
import { restoreNoteName } from '../../../src/backup/restore-note.ts';
import type { ModuleConfig } from '../../../src/config/model.ts';

const order = { id: 'first', backup: 'aaaaaaaa', save: true };
const never = new AbortController().signal;

/** The data consists of two files, and is whole if both have the same content. */
function mirror(t: TestContext, settings: object = { backup: {} }) {
  const dir = fs.mkdtempSync(join(tmpdir(), 'holdfast-restore-'));
  t.after(() => fs.rmSync(dir, { recursive: true }));
  const put = (name: string, text: string): void => fs.writeFileSync(join(dir, name), text);
  for (const name of ['a', 'b']) put(name, 'present');
  const content = (): string =>
    fs
      .readdirSync(dir)
      .map((name) => fs.readFileSync(join(dir, name), 'utf8'))
      .join();
  const config = { name: 'db', ...settings, rfs: { directories: [{ dir, skip: [] }] } };
  const saves: string[] = [];
  /** Starts an agent, which calls `before` ahead of each step. */
  function agent(before: (step: string) => void = () => {}, dirs = [dir]) {
    const gate = new RestoreGate('s1');
    gate.connect({
      onPhase() {},
      async files(step) {
        before(step.step);
        if (step.step !== 'checkNoWriter') await carryOutStep(step);
      },
      repository: async () => ({
        async savePresent() {
          before('save');
          saves.push(content());
          return 'cccccccc';
        },
        open: async (backup) => ({
          dirs,
          checkExists: async () => before('checkExists'),
          async write() {
            put('a', backup);
            before('second half');
            put('b', backup);
          },
        }),
      }),
    });
    const pass = (leaving = never) =>
      gate.pass(config as unknown as ModuleConfig, { cancelled: never, leaving });
    return { gate, pass };
  }
  async function failAt(failing: string) {
    const { gate, pass } = agent((step) => assert.notEqual(step, failing, 'the disk is on fire'));
    gate.expect('db', order);
    return { obstacle: await pass(), status: gate.status('db') };
  }
  return { dir, put, content, saves, agent, failAt };
}

test('wherever a restore ends, the application starts only on whole data', async (t) => {
  for (let last = 0, isCut = true; isCut; last++) {
    const { agent, content, saves } = mirror(t);
    const power = new AbortController();
    let steps = 0;
    const first = agent(() => {
      if (steps++ === last) power.abort();
      power.signal.throwIfAborted();
    });
    first.gate.expect('db', order);
    const obstacle = await first.pass(power.signal);
    isCut = power.signal.aborted;
    assert.equal(obstacle !== null, isCut);
    assert.equal(await agent().pass(), null);
    if (isCut && content() === 'present,present') continue;
    assert.equal(content(), 'aaaaaaaa,aaaaaaaa', 'it started on half-restored data');
    assert.deepEqual(saves, ['present,present']);
  }
});

test('a failure in the middle forbids the start, and another backup may finish it', async (t) => {
  const { agent, content, failAt, saves } = mirror(t);
  const { obstacle, status } = await failAt('second half');
  assert.equal(obstacle?.isRefusal, true, 'it started on half-restored data');
  assert.deepEqual([status?.error?.code, status?.isPartial], ['HF-BACKUP-408', true]);
  const lacking = agent(undefined, []);
  assert.match((await lacking.pass())?.why ?? '', /does not contain/);
  const { gate, pass } = agent();
  gate.expect('db', { ...order, backup: 'bbbbbbbb' });
  assert.equal(await pass(), null);
  assert.equal(content(), 'bbbbbbbb,bbbbbbbb');
  assert.deepEqual([gate.status('db')?.saved, saves.length], ['cccccccc', 1]);
});

test('if the present cannot be saved, the application starts on it again', async (t) => {
  const { content, failAt } = mirror(t);
  const { obstacle, status } = await failAt('save');
  assert.equal(content(), 'present,present', 'the present is lost');
  assert.equal(obstacle, null);
  assert.match(status?.error?.message ?? '', /nothing of db was restored: .* on fire/);
  assert.match(status?.error?.hint ?? '', /--no-save/);
});

test('a note whose removal was lost does not undo later writes', async (t) => {
  const { agent, content, failAt, put } = mirror(t);
  await failAt('removeNote');
  put('b', 'later');
  assert.equal(await agent().pass(), null);
  assert.equal(content(), 'aaaaaaaa,later', 'a later write is lost');
});

test('a backup that expires meanwhile costs no data', async (t) => {
  const { content, failAt } = mirror(t);
  await failAt('checkExists');
  assert.equal(content(), 'present,present');
});

test('files that could not be synced are restored again', async (t) => {
  const { agent, content, failAt, put } = mirror(t);
  await failAt('flush');
  put('b', '');
  await agent().pass();
  assert.equal(content(), 'aaaaaaaa,aaaaaaaa', 'it started on half-restored data');
});

test('a file with the name of the note does not stop a mirror without backups', async (t) => {
  const { agent, put } = mirror(t, {});
  put(restoreNoteName, 'an upload');
  assert.equal(await agent().pass(), null);
});

test('an order is carried out once', async (t) => {
  const { agent, content, put, saves } = mirror(t);
  const { gate, pass } = agent();
  gate.expect('db', { ...order, save: false });
  await pass();
  put('b', 'later');
  await pass();
  assert.equal(content(), 'aaaaaaaa,later', 'a later write is lost');
  assert.deepEqual(saves, []);
});

test('a note that is damaged or a link forbids the start, until a restore is ordered', async (t) => {
  const { agent, content, dir, failAt, put } = mirror(t);
  await failAt('clear');
  const note = join(dir, restoreNoteName);
  fs.renameSync(note, join(dir, 'moved'));
  fs.symlinkSync('moved', note);
  const { gate, pass } = agent();
  assert.equal((await pass())?.isRefusal, true);
  fs.rmSync(note);
  put(restoreNoteName, '');
  assert.equal((await pass())?.isRefusal, true);
  gate.expect('db', order);
  assert.equal(await pass(), null);
  assert.equal(content(), 'aaaaaaaa,aaaaaaaa');
});

test('a directory that cannot be read does not count as one without a note', async (t) => {
  const { agent, dir } = mirror(t);
  fs.rmSync(dir, { recursive: true });
  fs.writeFileSync(dir, '');
  assert.match((await agent().pass())?.why ?? '', /cannot be read: ENOTDIR/);
});

test('<notreplicated> means the same as in the engine', () => {
  const isSkipped = skippedBy([
    { kind: 'path', value: 'tmp/', only: false },
    { kind: 'regex', value: '.*\\.db', only: true },
  ]);
  const files = ['tmp/a.db', 'tmp2/a.db', 'a.db', 'a.db.old'];
  assert.deepEqual(
    files.filter((path) => isSkipped(path, false)),
    ['tmp/a.db', 'a.db.old'],
  );
  assert.deepEqual([isSkipped('tmp', true), isSkipped('tmp2', true)], [true, false]);
});
