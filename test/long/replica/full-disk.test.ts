/**
 * Tests a full disk and writes without the page cache: a program must see the same results as on a
 * local ext4.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, beforeEach, describe, test } from 'node:test';
import { runIn } from '../../support/replica/disk.ts';
import { Duo } from '../../support/replica/duo.ts';
import { cannotRun, Ground, run } from '../../support/replica/pair.ts';

/**
 * The common part of the programs below, each of which runs in the directory as a separate process.
 */
const kit = `
const fs = require('node:fs');
const attempt = (work) => { try { work(); return 'done'; } catch (error) { return error.code; } };
const append = (name, size) => {
  const fd = fs.openSync(name, 'a');
  try { return fs.writeSync(fd, Buffer.alloc(size, 1)); } finally { fs.closeSync(fd); }
};
/** Writes until there is no room; what said so. */
const fill = (name) => {
  const fd = fs.openSync(name, 'a');
  let said = '';
  for (const size of [1 << 20, 4096]) {
    const piece = Buffer.alloc(size, 1);
    do { said = attempt(() => fs.writeSync(fd, piece)); } while (said === 'done');
  }
  fs.closeSync(fd);
  return said;
};
const say = (value) => console.log(JSON.stringify(value));
`;

describe('a full disk', { skip: cannotRun }, () => {
  let ground: Ground;
  let duo: Duo;
  before(async () => {
    ground = await Ground.make();
  });
  after(() => ground.end());

  beforeEach(async () => {
    duo = await Duo.make(ground, { disksMib: [64, 0] });
    const { path } = duo.disk(duo.prim);
    // Reserves a tenth of the blocks for root.
    await duo.disk(duo.prim).unmount();
    const kept = await run('tune2fs', ['-m', '10', `${path}.image`]);
    assert.equal(kept.code, 0, kept.out);
    await duo.disk(duo.prim).mount();
    await Promise.all([duo.prim.launch(), duo.second.launch()]);
    await duo.openSecond();
    await duo.openPrim();
    await duo.inSync();
  });
  afterEach(() => duo.end());

  async function program<T>(text: string): Promise<T> {
    const script = `${kit}process.chdir(${JSON.stringify(duo.prim.dir)});${text}`;
    return JSON.parse(await runIn(duo.prim.space, process.execPath, ['-e', script])) as T;
  }
  const freeBlocks = () => program<number>('say(fs.statfsSync(".").bfree)');
  const asUser = 'process.setgroups([]); process.setgid(1234); process.setuid(1234);';

  test('what ext4 keeps for root is refused to others, however they ask for it', async () => {
    await duo.sh(duo.prim, 'mkdir -m 777 user; chmod 755 .');
    const said = await program<string>(`${asUser} say(fill('user/f'))`);
    assert.equal(said, 'ENOSPC');
    assert.ok((await freeBlocks()) > 1000);
    const ways = await program<string[]>(`${asUser}
      const cp = require('node:child_process');
      const status = (file, ...args) => cp.spawnSync(file, args).status;
      say([
        attempt(() => append('user/new', 1 << 20)),
        status('fallocate', '-l', '1M', 'user/allocated'),
        attempt(() => fs.mkdirSync('user/folder')),
      ])`);
    assert.deepEqual(ways, ['ENOSPC', 1, 'ENOSPC']);
    // The file belongs to the user who created it, and root can still write.
    assert.equal(await program(`say(fs.statSync('user/f').uid)`), 1234);
    assert.equal(await program(`say(attempt(() => append('log', 1 << 20)))`), 'done');
    await duo.settled();
    await duo.assertEqual();
  });

  test('the room of a file is there when the call that frees it has returned', async () => {
    const said = await program<Record<string, string[]>>(`
      const ways = {
        unlink: () => fs.unlinkSync('big'),
        'unlink, then the last close': () => {
          const fd = fs.openSync('big', 'r');
          fs.unlinkSync('big');
          fs.closeSync(fd);
        },
        'a rename over it': () => fs.renameSync('small', 'big'),
        truncate: () => fs.truncateSync('big'),
      };
      const out = {};
      const piece = Buffer.alloc(1 << 20, 1);
      for (const [name, free] of Object.entries(ways)) {
        out[name] = [];
        for (let i = 0; i < 3; i++) {
          fs.writeFileSync('small', '');
          // Open before, so that nothing comes between the call and the write.
          const next = fs.openSync('next', 'a');
          fill('big');
          free();
          // All of it, in one write.
          out[name].push(attempt(() => {
            const size = fs.writeSync(next, piece);
            if (size !== 1 << 20) throw { code: 'short by ' + ((1 << 20) - size) };
          }));
          fs.closeSync(next);
          for (const file of ['next', 'big', 'small']) fs.rmSync(file, { force: true });
        }
      }
      say(out)`);
    for (const [way, results] of Object.entries(said)) {
      assert.deepEqual(results, ['done', 'done', 'done'], way);
    }
    await duo.settled();
    await duo.assertEqual();
  });

  test('a change that failed leaves the same content and times on both servers', async () => {
    await duo.sh(
      duo.prim,
      'mkdir d; echo a >d/a; echo b >b; echo c >c; truncate -s 1M hole copied; seq 5000 >zeroed',
    );
    const copy = `import errno, os
source, target = (os.open(name, os.O_RDWR) for name in ('zeroed', 'copied'))
try: os.copy_file_range(source, target, 20000, 0, 1 << 19)
except OSError as error: print(errno.errorcode[error.errno], end='')`;
    const said = await program<string[]>(`
      const cp = require('node:child_process');
      fill('big');
      const write = (name, at) => {
        const fd = fs.openSync(name, 'r+');
        try { fs.writeSync(fd, Buffer.alloc(1 << 16, 1), 0, 1 << 16, at); } finally { fs.closeSync(fd); }
      };
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
      say([
        attempt(() => write('hole', 1 << 18)),
        cp.execFileSync('python3', ['-c', ${JSON.stringify(copy)}]).toString(),
        cp.spawnSync('fallocate', ['-l', '4M', 'b']).status,
        cp.spawnSync('fallocate', ['-n', '-o', '1M', '-l', '4M', 'c']).status,
        cp.spawnSync('fallocate', ['-z', '-l', '4M', 'zeroed']).status,
        attempt(() => fs.mkdirSync('d/folder')),
        attempt(() => fs.symlinkSync('x'.repeat(200), 'd/link')),
      ])`);
    assert.deepEqual(said, ['ENOSPC', 'ENOSPC', 1, 1, 1, 'ENOSPC', 'ENOSPC']);
    await duo.settled();
    await duo.assertEqual();
  });

  test('the times are equal while a failed write waits for room, too', async () => {
    await duo.sh(duo.prim, 'truncate -s 1M hole; touch held');
    // While a removed file is open, room may become free, so each write is tried again before it fails.
    const failing = program(`
      const [, fd] = ['held', 'hole'].map((name) => fs.openSync(name, 'r+'));
      fs.unlinkSync('held');
      fill('big');
      fs.writeFileSync('full', '');
      while (fs.existsSync('full')) attempt(() => fs.writeSync(fd, Buffer.alloc(65536, 1), 0, 65536, 0));
      say(0)`);
    await duo.sh(duo.prim, 'until [ -e full ]; do sleep 0.1; done');
    const found = [];
    for (let run = 1; run <= 50; run++) {
      const from = duo.prim.events.length;
      await duo.prim.request('verify');
      found.push((await duo.heard(duo.prim, 'verified', {}, from))['differences']);
    }
    await duo.sh(duo.prim, 'rm full');
    await failing;
    assert.deepEqual(new Set(found), new Set(['0']));
  });

  test('what was written with O_DIRECT survives a power cut without fsync', async () => {
    const { prim } = duo;
    await duo.sh(prim, 'head -c 1M /dev/zero >pages; sync pages');
    await program(`
      const fd = fs.openSync('pages', fs.constants.O_RDWR | fs.constants.O_DIRECT);
      fs.writeSync(fd, Buffer.alloc(16384, 'p'), 0, 16384, 65536);
      fs.closeSync(fd);
      say(0)`);
    await duo.crash(prim, 'pull');
    const found = readFileSync(join(prim.seen, 'pages'));
    assert.equal(found.filter((byte) => byte === 'p'.charCodeAt(0)).length, 16384);
  });
});
