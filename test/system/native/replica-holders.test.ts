/**
 * Tests that processes which opened a directory before the engine mounted it are found by their
 * open files.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import { replicaProgram } from '../../../src/native/replica.ts';
import {
  cannotRun,
  Engine,
  endWorld,
  makeWorld,
  type World,
} from '../../support/native/replica-engine.ts';

describe('holders of a directory', { skip: cannotRun, timeout: 60_000 }, () => {
  let world: World;
  let engine: Engine;
  const ends: (() => Promise<void>)[] = [];

  before(async () => {
    world = await makeWorld();
    engine = await Engine.start(world, 'a');
    await engine.run(`mkdir ${engine.dir}/sub; echo 1 >${engine.dir}/file`);
  });
  after(async () => {
    await Promise.all(ends.map((end) => end()));
    await endWorld(world);
  });

  /**
   * Starts a process in the engine's namespace that runs `script` and then waits for the end of its
   * input.
   */
  async function hold(script: string): Promise<void> {
    const shell = `cd /; ${script}; echo; read end`;
    const [, pid = ''] = /\/proc\/(\d+)\//.exec(engine.seen) ?? [];
    const args = ['-t', pid, '-m', '--', 'bash', '-c', shell];
    const child = spawn('nsenter', args, { stdio: ['pipe', 'pipe', 'inherit'] });
    await new Promise((done) => child.stdout.once('data', done));
    const ended = new Promise((done) => child.once('close', done));
    ends.push(async () => {
      child.stdin.end();
      await ended;
    });
  }
  async function found(): Promise<string[]> {
    const lines = (await engine.run(`${replicaProgram} --holders ${engine.dir}`)).split('\n');
    return lines
      .filter((line) => line !== '')
      .map((line) => {
        const [, how = '?', path = '?'] = / how=(\S+) .* path=(\S+)$/.exec(line) ?? [];
        return `${how} ${path.replace(engine.dir, 'DIR')}`;
      })
      .sort();
  }
  const volume = (options: string): string =>
    `exec 9<&0; unshare -m --propagation private bash -c 'mkdir -p ${engine.dir}-volume-$$;
      mount --bind ${engine.dir} ${engine.dir}-volume-$$${options}; echo; read end <&9;
      umount ${engine.dir}-volume-$$; rmdir ${engine.dir}-volume-$$'`;

  test('those that may write are named before the start, and after it', async () => {
    assert.deepEqual(await found(), []);
    await hold(`exec 3<${engine.dir}/file`); // reads only
    await hold(volume(`; mount -o remount,ro,bind ${engine.dir}-volume-$$`));
    assert.deepEqual(await found(), []);
    await hold(`exec 3>>${engine.dir}/file`);
    await hold(`cd ${engine.dir}/sub`);
    await hold(volume(''));
    const held = await found();
    assert.equal(held.length, 3, held.join());
    assert.deepEqual(
      held.filter((line) => !line.startsWith('mount')),
      ['inside DIR/sub', 'writes DIR/file'],
    );
    assert.match(held.join(), /mount DIR-volume-/);

    await engine.open({ role: 'mount' });
    // These processes use the mount, so what they write is replicated.
    await hold(`exec 3>>${engine.dir}/file`);
    await hold(`cd ${engine.dir}`);
    assert.deepEqual(await found(), held);
  });

  test('a bind mount of the server itself leads past the mirror, too', async () => {
    await engine.run(
      `umount -l ${engine.dir}; umount -l ${engine.dir}; mkdir -p ${engine.dir}-alias; mount --bind ${engine.dir} ${engine.dir}-alias`,
    );
    assert.ok((await found()).includes('mount DIR-alias'));
    await engine.run(`umount ${engine.dir}-alias; rmdir ${engine.dir}-alias`);
  });

  test('a file that is closed, but mapped to be written, counts as open', async () => {
    await engine.run(`echo 1 >${engine.dir}/mapped`);
    const before = await found();
    const map = (path: string, access: string): string =>
      `exec python3 -c "import ctypes, os, sys
libc = ctypes.CDLL(None)
size, number = ctypes.c_size_t, ctypes.c_int
libc.mmap.argtypes = [ctypes.c_void_p, size, number, number, number, ctypes.c_long]
file = os.open('${path}', os.O_RDWR)
assert libc.mmap(None, 4096, 3, ${access}, file, 0) != -1
os.close(file)
print(flush=True)
sys.stdin.read()"`;
    const [shared, own] = ['1', '2'];
    await hold(map(`${engine.dir}/file`, own));
    assert.deepEqual(await found(), before);
    await hold(map(`${engine.dir}/mapped`, shared));
    assert.deepEqual(await found(), [...before, 'writes DIR/mapped'].sort());
  });
});
