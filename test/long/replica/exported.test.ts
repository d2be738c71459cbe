/** Tests what NFS needs of a directory, with the system calls that share the kernel's code for it. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { packageRoot } from '../../../src/system/version.ts';
import { Duo, type DuoOptions } from '../../support/replica/duo.ts';
import { cannotRun, Ground, run, tool, until } from '../../support/replica/pair.ts';
import { assertSameOutcomes } from '../../support/replica/posix-outcomes.ts';

const program = `python3 -S ${join(packageRoot, 'test/fixtures/replica/handles.py')}`;

/** A remount drops the kernel's cached names and inodes of this file system alone. */
const dropCaches = 'mount -i -o remount "$PWD"';

async function ask(duo: Duo, ...words: readonly string[]): Promise<string[]> {
  return (await duo.sh(duo.prim, `${dropCaches}; ${program} ${words.join(' ')}`))
    .trim()
    .split('\n');
}

const field = (line: string | undefined, at: number): string => line?.split(' ').at(at) ?? '';
const lastFields = (lines: readonly string[]): string[] => lines.map((line) => field(line, -1));

describe('an exported directory', { skip: cannotRun, timeout: 280_000 }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  async function start(t: TestContext, options: DuoOptions = {}): Promise<Duo> {
    const open = { export: 1, journal: 16 << 20, ...options.open };
    const duo = await Duo.start(ground, { disksMib: [128, 128], ...options, open });
    t.after(() => duo.end());
    return duo;
  }

  test('it behaves as a bare one', async (t) => {
    const duo = await start(t, { disksMib: [1024, 1024] });
    const bare = await run(tool, ['posix', await ground.place()]);
    assertSameOutcomes(bare.out, await duo.sh(duo.prim, `${tool} posix "$PWD"`));
  });

  test('handles and inode numbers outlast renames, restarts, takeovers and resyncs', async (t) => {
    const duo = await start(t);
    await duo.sh(duo.prim, 'mkdir -p a/b/c; echo one >a/b/file; ln -s target link');
    const handles = await ask(duo, 'handles . a/b/c a/b/file link');
    await duo.sh(duo.prim, 'mkdir new; mv a/b new; ln new/b/file other; rm new/b/file');
    let wanted = await ask(duo, 'open', ...handles);
    assert.deepEqual(lastFields(wanted), ['.', 'new/b/c', 'one', 'target']);
    const check = async () => assert.deepEqual(await ask(duo, 'open', ...handles), wanted);

    await duo.prim.kill('worker');
    await check();
    await duo.primAgain();
    await check();
    await duo.crash(duo.prim, 'pull');
    await duo.takeOver();
    await check();

    await duo.sh(duo.prim, 'mkdir new/late; echo two >new/late/file');
    handles.push(...(await ask(duo, 'handles new/late new/late/file')));
    wanted = await ask(duo, 'open', ...handles);
    assert.deepEqual(lastFields(wanted).slice(4), ['new/late', 'two']);
    await duo.secondReturns();
    await duo.inSync();
    await duo.switchOver();
    await check();

    await duo.second.quit();
    await duo.alone();
    await duo.secondReturns({ fullsync: 1 });
    await duo.inSync();
    await duo.switchOver();
    await check();
  });

  test('the handle of a removed file is stale, even if its name and inode are reused', async (t) => {
    const duo = await start(t);
    const make = 'mkdir folder; echo text >file; echo text >new; mv new replaced';
    await duo.sh(duo.prim, make);
    const handles = await ask(duo, 'handles folder file replaced');
    await duo.sh(duo.prim, `rm -r folder file; ${make}`);
    assert.deepEqual(await ask(duo, 'open', ...handles), ['ESTALE', 'ESTALE', 'ESTALE']);
    await duo.switchOver();
    await duo.sh(duo.prim, 'touch $(seq 20)');
    assert.deepEqual(await ask(duo, 'open', ...handles), ['ESTALE', 'ESTALE', 'ESTALE']);
  });

  test('a mirror that is set up anew does not repeat the handles of the former one', async (t) => {
    const [former, next] = [await start(t), await start(t)];
    for (const duo of [former, next]) await duo.sh(duo.prim, 'echo text >file');
    assert.deepEqual(await ask(next, 'open', ...(await ask(former, 'handles file'))), ['ESTALE']);
  });

  test('a listing continues on the other server, and shows changes at once', async (t) => {
    const duo = await start(t);
    await duo.sh(duo.prim, 'mkdir big; cd big; for n in $(seq 300); do : >$n; done');
    assert.deepEqual(lastFields(await ask(duo, 'list . 0 9')), ['.', '..', 'big']);
    const whole = await ask(duo, 'list big 0 999');
    assert.equal(new Set(lastFields(whole)).size, 302);
    const inodes = await duo.sh(duo.prim, `cd big; stat -c %i ${lastFields(whole).join(' ')}`);
    assert.deepEqual(
      whole.map((line) => field(line, 1)),
      inodes.trim().split('\n'),
    );
    await duo.switchOver();
    await duo.sh(duo.prim, `rm big/${field(whole[99], 2)}`);
    assert.deepEqual(await ask(duo, 'list big', field(whole[99], 0), '999'), whole.slice(100));

    const [one, two] = lastFields(whole.slice(100));
    await duo.sh(duo.prim, `cd big; mv ${one} a; ln a b; mkdir c; rm ${two}; touch d ${two}`);
    const continued = await ask(duo, 'list big', field(whole[1], 0), '999');
    assert.deepEqual(continued, (await ask(duo, 'list big 0 999')).slice(2));
  });

  const changes = 'mkdir a b; : >a/file; mv a/file b; rmdir a; chmod 604 b/file';
  const look = 'find . -mindepth 1 -printf "%p %i %m\\n"';

  /** Returns the tree before both servers lose power, and what one of them has afterwards. */
  async function acrossPowerCut(duo: Duo, survivor: 'prim' | 'second'): Promise<string[]> {
    const confirmed = await duo.sh(duo.prim, `${changes}; ${look}`);
    await duo.crash(duo.second, 'pull');
    await duo.crash(duo.prim, 'pull');
    await duo[survivor].launch();
    await duo.openForced(duo[survivor]);
    return [confirmed, await duo.sh(duo[survivor], look)];
  }

  for (const survivor of ['prim', 'second'] as const) {
    test(`names and attributes are durable without an fsync (${survivor})`, async (t) => {
      const [confirmed, found] = await acrossPowerCut(await start(t), survivor);
      assert.equal(found, confirmed);
    });
  }

  test('a planted bug is found: changes are not committed', async (t) => {
    const duo = await start(t, { open: { export: 0 }, statesApart: true });
    const [confirmed, found] = await acrossPowerCut(duo, 'prim');
    assert.notEqual(found, confirmed);
  });

  test('a new name waits for the peer, also under a new worker', async (t) => {
    const duo = await start(t);
    await duo.crash(duo.second);
    let isAnswered = false;
    const making = duo.sh(duo.prim, 'mkdir folder').then(() => (isAnswered = true));
    await until('the change is made', async () => (await duo.figure(duo.prim, 'changes')) > 0);
    await duo.prim.kill('worker');
    await until('it is resumed', async () => (await duo.figure(duo.prim, 'again')) > 0);
    assert.equal(isAnswered, false);
    await duo.secondReturns();
    await making;
  });
});
