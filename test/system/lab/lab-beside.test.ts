/**
 * Tests several labs at the same time: while one command is changing its lab, no other command may
 * take that lab for a crashed one.
 */
import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { LabCluster } from '../../../src/lab/cluster.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { attempt, isDeserted, lockFile } from '../../../src/lab/locks.ts';
import { allStates, isUp } from '../../../src/lab/state.ts';
import { until } from '../../../src/lab/tool.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { skip } from '../../support/lab/support.ts';

const program = join(packageRoot, 'dist/programs/holdfast.js');

/** Runs `holdfast lab …` in a separate process. */
function holdfast(...words: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, 'lab', ...words], {
    encoding: 'utf8',
  });
  return { status, said: stdout + stderr };
}

/**
 * A substitute for `ip`, which the lab finds before the real one. Its first call waits from
 * `reached` until `go`.
 */
class Barrier {
  readonly path: string;
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = mkdtempSync(join(folder, 'barrier-'));
    const real = execFileSync('sh', ['-c', 'command -v ip'], { encoding: 'utf8' }).trim();
    execFileSync('mkfifo', [this.#file('reached'), this.#file('go')]);
    const script = `#!/bin/sh
if mkdir '${this.#file('first')}' 2>/dev/null; then
  echo >'${this.#file('reached')}'; read -r _ <'${this.#file('go')}'
fi
exec ${real} "$@"
`;
    writeFileSync(this.#file('ip'), script, { mode: 0o755 });
    this.path = `${this.#folder}:${process.env['PATH'] ?? ''}`;
  }

  #file(name: string): string {
    return join(this.#folder, name);
  }

  async reached(): Promise<void> {
    await readFile(this.#file('reached'));
  }

  async go(): Promise<void> {
    await writeFile(this.#file('go'), '\n');
  }
}

describe('labs side by side', { skip, timeout: 240_000 }, () => {
  const saved = process.env['TMPDIR'];
  let folder: string;

  before(() => {
    // The commands in this test choose and remove labs among all that they find. In this folder,
    // they find only those of the test.
    folder = mkdtempSync(join(tmpdir(), 'hfbeside-'));
    process.env['TMPDIR'] = folder;
  });
  after(async () => {
    for (const { name } of allStates()) await Lab.named(name).down();
    if (saved === undefined) delete process.env['TMPDIR'];
    else process.env['TMPDIR'] = saved;
    rmSync(folder, { recursive: true, force: true });
  });

  /** Starts `holdfast lab …` in a process that stops before it connects the first cable. */
  async function halfWay(...words: string[]) {
    const barrier = new Barrier(folder);
    const child = spawn(process.execPath, [program, 'lab', ...words], {
      env: { ...process.env, PATH: barrier.path },
      stdio: 'inherit',
    });
    const ended = once(child, 'exit');
    await barrier.reached();
    return { barrier, child, ended };
  }
  const halfBuilt = (name: string) =>
    halfWay('up', '--bare', '--name', name, '--hosts', '2', '--clients', '0');

  test('a lab that is being built is neither removed nor chosen', async () => {
    const { barrier, ended } = await halfBuilt('young');
    assert.match(holdfast('down').said, /HF-LAB-004/);
    assert.equal(holdfast('up', '--bare', '--name', 'other', '--hosts', '1').status, 0);
    assert.match(holdfast('up', '--bare', '--name', 'young').said, /HF-LAB-003/);
    // Only the other lab is complete, so `down` without a name refers to that one.
    assert.deepEqual(holdfast('down'), { status: 0, said: '' });
    await barrier.go();
    assert.deepEqual(await ended, [0, null]);
    assert.equal(holdfast('exec', '--lab', 'young', 's2', '--', 'hostname').said, 's2\n');
    assert.deepEqual(holdfast('down'), { status: 0, said: '' });
    assert.deepEqual(allStates(), []);
  });

  test('nothing stays of a lab whose building was killed', async () => {
    const { child, ended } = await halfBuilt('stillborn');
    const dir = allStates().find(({ name }) => name === 'stillborn')?.dir ?? '';
    assert.equal(isDeserted(dir), false);
    child.kill('SIGKILL');
    await ended;
    assert.ok(await until(() => isDeserted(dir) === true, 20_000));
    assert.deepEqual(await Lab.sweep(), ['stillborn']);
    assert.equal(existsSync(dir), false);
  });

  test('a lab that is being ended is left to whoever ends it', async () => {
    const lab = await Lab.up({ hosts: 1, clients: 0 });
    // The kernel removes a pid namespace only when all of its processes have been reaped. The
    // parent of this process is outside, and is stopped.
    const { child } = await lab.host('s1').spawn(['sleep', '1000']);
    child.kill('SIGSTOP');
    const down = lab.down();
    assert.ok(await until(() => !allStates().some(isUp), 10_000));
    assert.deepEqual(await Lab.sweep(), []);
    child.kill('SIGCONT');
    await down;
    assert.equal(existsSync(lab.dir), false);
  });

  test('whoever looks for the lock of a lab does not keep its folder from being removed', async () => {
    assert.equal(holdfast('up', '--bare', '--name', 'large', '--hosts', '1').status, 0);
    const { dir } = Lab.open('large');
    for (let i = 0; i < 20; i++) {
      mkdirSync(join(dir, `more${i}`));
      for (let n = 0; n < 500; n++) writeFileSync(join(dir, `more${i}`, `${n}`), '');
    }
    const child = spawn(process.execPath, [program, 'lab', 'down', 'large'], { stdio: 'inherit' });
    const ended = once(child, 'exit');
    const look = () => {
      const got = attempt(lockFile(dir));
      if (typeof got === 'function') got();
      return child.exitCode !== null;
    };
    assert.ok(await until(look, 60_000));
    assert.deepEqual(await ended, [0, null]);
    assert.equal(existsSync(dir), false);
  });

  test('who has got rid of a crashed lab does not lose another', async () => {
    for (const name of ['crashed', 'well']) {
      assert.equal(holdfast('up', '--bare', '--name', name, '--hosts', '1').status, 0);
    }
    const state = allStates().find(({ name }) => name === 'crashed');
    for (const holder of [state?.switchProcess, ...(state?.ends ?? []).map((end) => end.process)]) {
      process.kill(Number(holder?.split(':')[0]), 'SIGKILL');
    }
    assert.ok(await until(() => isDeserted(state?.dir ?? '') === true, 10_000));
    assert.deepEqual(holdfast('down'), { status: 0, said: 'crashed: left over, removed\n' });
    assert.deepEqual(
      Lab.list().map(({ name }) => name),
      ['well'],
    );
    await Lab.open('well').down();
  });

  test('two servers that are switched on at the same time are both on', async () => {
    const lab = await Lab.up({ hosts: 2, clients: 0 });
    await lab.power('s1');
    await lab.power('s2');
    const { barrier, ended } = await halfWay('boot', '--lab', lab.name, 's1');
    const second = lab.boot('s2');
    await barrier.go();
    assert.deepEqual(await ended, [0, null]);
    await second;
    // The host that another process has powered on outlives that process.
    assert.deepEqual(Lab.list()[0]?.hosts, [
      { name: 's1', on: true },
      { name: 's2', on: true },
    ]);
    await lab.down();
  });

  test('a server that is switched on twice has one agent', async () => {
    const lab = await Lab.up({ hosts: 1, clients: 0 });
    const { hosts } = await LabCluster.start(lab);
    const [host] = hosts;
    assert.ok(host !== undefined);
    await host.power();
    await Promise.all([host.boot(), Lab.open(lab.name).boot('s1')]);
    await Promise.all([host.ensureAgent(), Lab.open(lab.name).host('s1').ensureAgent()]);
    const daemons = host.processes().filter(({ command }) => /^\S*holdfastd /.test(command));
    assert.equal(daemons.length, 1, JSON.stringify(daemons));
    await lab.down();
  });

  test('a server has the folders of a server for itself', async () => {
    const lab = await Lab.up({ hosts: 2, clients: 0 });
    for (const path of ['/srv', '/var/lib/holdfast-witness']) {
      const file = join(path, `of-${lab.name}`);
      lab.host('s1').writeFile(file, 'mine');
      assert.equal(lab.host('s2').exists(file), false, file);
      assert.equal(existsSync(file), false, file);
      await lab.host('s1').power();
      await lab.host('s1').boot();
      assert.equal(readFileSync(lab.host('s1').path(file), 'utf8'), 'mine');
    }
    await lab.down();
  });
});
