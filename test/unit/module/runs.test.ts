/** Tests the list of a module's script runs, with real scripts. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { readFile, writeFile as writeFileLater } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { type ModuleDirs, moduleDirs } from '../../../src/module/name.ts';
import { beginRun, endRun, listRuns, readRun, runsMax } from '../../../src/module/runs.ts';
import { runScript } from '../../../src/module/scripts.ts';
import { pathsBelow } from '../../../src/system/paths.ts';

function world(t: TestContext): {
  readonly dirs: ModuleDirs;
  readonly run: (body: string, timeoutMs?: number) => ReturnType<typeof runScript>;
} {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-runs-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const paths = pathsBelow(root);
  const dirs = moduleDirs(paths, 'db');
  mkdirSync(dirs.bin, { recursive: true });
  return {
    dirs,
    run: (body, timeoutMs = 30_000) => {
      const file = join(dirs.bin, 'start_both');
      writeFileSync(file, `#!/bin/sh\n${body}\n`);
      chmodSync(file, 0o755);
      return runScript({
        paths,
        module: { name: 'db', node: 'a', vars: {} },
        script: 'start_both',
        current: 'WAIT',
        next: 'UP',
        action: 'start',
        force: false,
        timeoutMs,
        graceMs: 100,
        log: { logging: 'userlog', userlogKib: 2048 },
      });
    },
  };
}

test('each run has its own output, exit code and duration', async (t) => {
  const w = world(t);
  const first = await w.run('echo one');
  await w.run('echo two >&2; exit 3');
  const [second, one] = listRuns(w.dirs);
  assert.deepEqual([one?.id, one?.script, one?.code, one?.note], [1, 'start_both', 0, '']);
  assert.equal(one?.ms, first.durationMs);
  assert.deepEqual([second?.id, second?.code], [2, 3]);
  assert.equal((await readRun(w.dirs, 1))?.output, 'one\n');
  assert.equal((await readRun(w.dirs, 2))?.output, 'two\n');
  assert.equal(await readRun(w.dirs, 3), null);
});

test('a run says that it is running, and why it ended early', async (t) => {
  const w = world(t);
  const running = w.run('echo begun; sleep 60', 300);
  while (listRuns(w.dirs).length === 0) await new Promise((resolve) => setTimeout(resolve, 5));
  const [now] = listRuns(w.dirs);
  assert.deepEqual([now?.ms, now?.code, now?.note], [null, null, '']);
  await running;
  const [later] = listRuns(w.dirs);
  assert.deepEqual([later?.code, later?.note], [null, 'time limit of 0.3 s']);
});

test('output is text, whatever bytes a script prints', async (t) => {
  const w = world(t);
  await w.run(String.raw`printf 'a\000\377\033[31mred\033[0m\r\nend\033]0;title\007 \033c'`);
  assert.equal((await readRun(w.dirs, 1))?.output, 'a\ufffd\ufffdred\nend ');
  // The limit falls into the middle of a character.
  await w.run(
    `i=0; while [ $i -lt 400 ]; do printf '%0200d' 0; i=$((i+1)); done; printf 'x'; printf 'é%.0s' $(seq 32767); printf '.'`,
  );
  const output = (await readRun(w.dirs, 2))?.output ?? '';
  assert.ok(!output.includes('\ufffd'));
  assert.ok(output.endsWith('é.') && Buffer.byteLength(output) <= 65_536);
});

test('a disk that does not respond holds up neither the agent nor the module', async (t) => {
  const { dirs } = world(t);
  const id = beginRun(dirs, { script: 'prestart', force: false, log: null, pid: null });
  await id;
  const file = join(dirs.state, 'runs.jsonl');
  rmSync(file);
  // Whoever opens this to write waits until somebody reads.
  execFileSync('mkfifo', [file]);
  await endRun(dirs, id, { ms: 1, code: 0, note: '' });
  assert.match(await readFile(file, 'utf8'), /"code":0/);
  // The next script begins, whether the list can be read or not.
  const next = beginRun(dirs, { script: 'prestart', force: false, log: null, pid: null });
  await writeFileLater(file, '');
  assert.match(await readFile(file, 'utf8'), /"script":"prestart"/);
  assert.equal(await next, 1);
});

test('the list stays short, and a line that was cut off costs only itself', async (t) => {
  const { dirs } = world(t);
  const begin = () => beginRun(dirs, { script: 'prestart', force: false, log: null, pid: null });
  for (let count = 0; count < 10 * runsMax; count++) {
    await endRun(dirs, begin(), { ms: count, code: 0, note: '' });
  }
  assert.equal(listRuns(dirs).length, runsMax);
  assert.equal(listRuns(dirs)[0]?.id, 10 * runsMax);
  assert.ok(readFileSync(join(dirs.state, 'runs.jsonl')).length < 64 * 1024);
  appendFileSync(join(dirs.state, 'runs.jsonl'), '\n{"id":501,"scr');
  assert.equal(await begin(), 10 * runsMax + 2, 'a number is never used again');
  assert.match(listRuns(dirs)[0]?.note ?? '', /^the agent or the server ended before/);
});
