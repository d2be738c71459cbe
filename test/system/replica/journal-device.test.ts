/** Tests a journal on a device of its own: moving it, and losing or restoring that device. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { readSuperblock } from '../../../src/agent/mirror/engine/superblock.ts';
import { Disk } from '../../support/replica/disk.ts';
import { Duo } from '../../support/replica/duo.ts';
import { alive, cannotRun, Ground, run, until } from '../../support/replica/pair.ts';

const lost = { code: 'HF-MIRROR-051' };
const unusable = { code: 'HF-MIRROR-052' };
const on = (disk: Disk | null) => (disk === null ? {} : { journaldir: disk.path });
const logOf = ({ pair }: Duo): string => readFileSync(join(pair.b.seen, 'log'), 'utf8');
const superOf = ({ pair: { b } }: Duo): string => b.space.seen(join(b.state, 'super'));
const versionsOf = (duo: Duo) => readFileSync(superOf(duo), 'latin1').match(/HDFSUP../g);
const journalsOn = ({ pair }: Duo, disk: Disk): string[] =>
  readdirSync(pair.b.space.seen(disk.path)).filter((name) => name !== 'lost+found');

async function reopen(duo: Duo, disk: Disk | null): Promise<void> {
  await duo.second.request('close');
  await duo.openSecond(on(disk));
  await duo.inSync();
}

/** Cuts the secondary's power while an acknowledged line is in its journal. */
async function cutPower(duo: Duo): Promise<void> {
  await duo.sh(duo.prim, 'echo two >>log; sync log');
  await duo.crash(duo.second, 'pull');
  await duo.second.launch();
}

async function losePrimary(duo: Duo): Promise<void> {
  await duo.crash(duo.prim);
  [duo.prim, duo.second] = [duo.second, duo.prim];
  duo.epoch += 1;
}

/** Opens the primary, and kills its engine just before that fsync. */
async function dieAt(duo: Duo, fsync: number, disk: Disk | null): Promise<void> {
  const { worker, holder } = await duo.prim.status();
  process.kill(holder, 'SIGSTOP');
  const traced = run('strace', ['-p', `${worker}`, '-e', `inject=fsync:signal=KILL:when=${fsync}`]);
  try {
    await until('the worker is traced', async () =>
      /TracerPid:\t[1-9]/.test(readFileSync(`/proc/${worker}/status`, 'utf8')),
    );
    await assert.rejects(duo.openPrim(on(disk)), { code: 'HF-MIRROR-002' });
    await traced;
  } finally {
    process.kill(holder, 'SIGKILL');
  }
  await until('the holder is dead', async () => !alive(holder));
}

describe('a journal on its own device', { skip: cannotRun }, () => {
  let ground: Ground;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  /** Starts a mirror whose secondary has its journal on the first of two extra disks. */
  async function start(t: TestContext, fault?: string): Promise<[Duo, Disk, Disk]> {
    const duo = await Duo.start(ground, { disksMib: [0, 96], ...(fault && { fault }) });
    const folder = await ground.place();
    const make = (name: string) => Disk.make(join(folder, name), duo.second.space, 64);
    const disks = await Promise.all([make('one'), make('two')]);
    t.after(() => duo.end());
    await duo.sh(duo.prim, 'echo one >log; sync log');
    await reopen(duo, disks[0]);
    return [duo, ...disks];
  }

  test('it moves with the setting, and older versions are kept out only meanwhile', async (t) => {
    const [duo, one, two] = await start(t);
    assert.deepEqual(versionsOf(duo), ['HDFSUP02', 'HDFSUP02']);
    assert.equal(readSuperblock(superOf(duo)).copy, 'inSync');
    await reopen(duo, two);
    assert.deepEqual([journalsOn(duo, one).length, journalsOn(duo, two).length], [0, 1]);
    // This is more than one lap of the journal.
    await duo.sh(duo.prim, 'head -c 20M /dev/urandom >large; sync large');
    await duo.second.kill('worker');
    await duo.second.request('close');
    await duo.sh(duo.second, `ln -s ${two.path} ../alias`);
    await duo.openSecond({ journaldir: `${duo.disk(duo.second).path}/alias` });
    await reopen(duo, null);
    assert.deepEqual(journalsOn(duo, two), []);
    assert.deepEqual(versionsOf(duo), ['HDFSUP01', 'HDFSUP01']);
    await duo.assertEqual();
  });

  test('a crash at each fsync of each kind of move loses nothing', async (t) => {
    const [duo, one, two] = await start(t);
    await cutPower(duo);
    await losePrimary(duo);
    for (const to of [two, null, one]) {
      const steps = to === null ? 3 : 4;
      for (let step = 1; step <= steps; step++) {
        await dieAt(duo, step, to);
        // The last step is left to take effect, so that the next move begins from there.
        for (const disk of [duo.disk(duo.prim), to ?? two]) {
          if (step < steps) await disk.pull();
          await disk.again();
        }
        await duo.prim.launch();
      }
    }
    await duo.openPrim(on(one));
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  test('without its device the copy takes no role, whatever the setting, until it is back', async (t) => {
    const [duo, one, two] = await start(t);
    await cutPower(duo);
    await one.unmount();
    await assert.rejects(duo.openSecond(on(one)), lost);
    await losePrimary(duo);
    for (const disk of [one, two, null]) await assert.rejects(duo.openPrim(on(disk)), lost);
    assert.deepEqual(journalsOn(duo, one), []);
    await one.mount();
    await duo.openPrim(on(one));
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  async function refusesRestored(duo: Duo, disk: Disk): Promise<void> {
    await disk.snapshot();
    await duo.sh(duo.prim, 'echo other >other; sync other');
    const { last } = await duo.prim.status();
    await duo.second.request('checkpoint');
    await until('a checkpoint', async () => (await duo.figure(duo.second, 'checkpointed')) >= last);
    await cutPower(duo);
    await disk.restore();
    await assert.rejects(duo.openSecond(on(disk)), lost);
  }

  test('a restored device is refused, and a full synchronisation is the way back', async (t) => {
    const [duo, one] = await start(t);
    await refusesRestored(duo, one);
    await duo.alone();
    await duo.openSecond({ ...on(one), fullsync: 1 });
    await duo.inSync();
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  test('planted bug: an engine that ignores the seal is caught', async (t) => {
    const [duo, one] = await start(t, 'seal_ignored');
    await assert.rejects(refusesRestored(duo, one), /Missing expected rejection/);
  });

  test('with an empty device, only force makes it primary, as a failed copy', async (t) => {
    const [duo, one] = await start(t);
    await cutPower(duo);
    await losePrimary(duo);
    await duo.sh(duo.prim, `rm ${one.path}/holdfast-*`);
    await assert.rejects(duo.openPrim(on(one)), lost);
    await duo.openForced(duo.prim, on(one));
    await duo.heard(duo.prim, 'warning', {
      text: "this copy had failed and is the primary's by force",
    });
    assert.match(logOf(duo), /^one\n/);
  });

  test('a journal that is missing from the state folder is refused at every attempt', async (t) => {
    const [duo] = await start(t);
    await reopen(duo, null);
    await cutPower(duo);
    await duo.sh(duo.second, `rm ${duo.second.state}/journal`);
    await assert.rejects(duo.openSecond(), lost);
    await assert.rejects(duo.openSecond(), lost);
  });

  test('a full, missing or replicated folder is refused, and the old journal stays', async (t) => {
    const [duo, one, two] = await start(t);
    await cutPower(duo);
    await losePrimary(duo);
    await duo.sh(duo.prim, `ln -s "$PWD" ${two.path}/link; fallocate -l 45M ${two.path}/ballast`);
    for (const name of ['', '/missing', '/link']) {
      await assert.rejects(duo.openPrim({ journaldir: two.path + name }), unusable);
    }
    await duo.openPrim(on(one));
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  test('its size changes after an orderly stop, but not while it holds changes', async (t) => {
    const [duo, one] = await start(t);
    for (const [index, disk] of [one, null, null].entries()) {
      await duo.second.request('close');
      await duo.openSecond({ ...on(disk), journal: (19 - index) << 20 });
      await duo.inSync();
    }
    await cutPower(duo);
    await losePrimary(duo);
    for (const disk of [null, one]) {
      await assert.rejects(duo.openPrim({ ...on(disk), force: 1 }), /set journal="17825792" again/);
    }
    await duo.openPrim({ journal: 17 << 20 });
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  test('a full synchronisation that lacks the folder leaves the copy as it was', async (t) => {
    const [duo, one] = await start(t);
    await cutPower(duo);
    const journaldir = `${one.path}/missing`;
    await assert.rejects(duo.openSecond({ journaldir, fullsync: 1 }), unusable);
    await losePrimary(duo);
    assert.equal(readSuperblock(superOf(duo)).copy, 'inSync');
    await duo.openPrim(on(one));
    assert.equal(logOf(duo), 'one\ntwo\n');
  });

  test('a device that fails in use makes the copy fail durably', async (t) => {
    const [duo, one] = await start(t);
    await one.pull();
    await duo.sh(duo.prim, 'echo two >>log; sync log');
    await duo.heard(duo.second, 'local_failed');
    assert.equal(readSuperblock(superOf(duo)).copy, 'failed');
  });

  test('a takeover does not need the device once the files have everything', async (t) => {
    const [duo, one] = await start(t);
    await losePrimary(duo);
    await duo.prim.request('close');
    await one.unmount();
    await duo.openPrim(on(one));
    assert.deepEqual([logOf(duo), journalsOn(duo, one)], ['one\n', []]);
  });

  test('a distant copy moves its journal too', async (t) => {
    const duo = await Duo.start(ground, { distant: 1, open: { journaldir: await ground.place() } });
    t.after(() => duo.end());
    const journaldir = await ground.place();
    await duo.sh(duo.prim, 'echo one >log; sync log');
    for (const copy of duo.distant) {
      await duo.crash(copy.side);
      await copy.returns({ journaldir });
      await copy.isEqual();
    }
    assert.equal(readdirSync(journaldir).length, 1);
  });
});
