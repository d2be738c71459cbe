/** Tests that the runner never reports more than the tests have shown. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { root } from '../../support/house/source.ts';

/** Runs a test file with this body, in which `attempt` counts the runs of the file. */
function run(body: string, env: Record<string, string> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-runner-'));
  const file = join(folder, 'one.test.mjs');
  const head = `import { describe, test } from 'node:test';
    import { appendFileSync, statSync } from 'node:fs';
    appendFileSync('${folder}/runs', '.');
    const attempt = statSync('${folder}/runs').size;`;
  try {
    writeFileSync(file, head + body);
    return spawnSync(process.execPath, [`${root}tools/lib/tests.mjs`, file], {
      encoding: 'utf8',
      env,
    });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

test('skipped tests and suites are counted with their reason, and fail where skips are refused', () => {
  const body = `test('a', () => {}); test('b', (t) => t.skip('there is no disk')); test.todo('e');
    describe('c', { skip: 'there is no disk' }, () => test('d', () => {}));`;
  const { status, stdout } = run(body);
  assert.match(stdout, /2 skipped: there is no disk\n.*pass 1\n.*skipped 3\n/s);
  assert.equal(status, 0);
  assert.equal(run(body, { HOLDFAST_NO_SKIPS: '1' }).status, 1);
});

test('a failure names its place in the sources', () => {
  const { stdout } = run(`import { decodeJson } from '${root}dist/src/system/codec.js';
    test('a', () => decodeJson('{'));`);
  assert.match(stdout, /decodeJson \(.*src\/system\/codec\.ts:\d+/);
});

const busy = `throw new Error('inconclusive: the machine was busy');`;
const row = (body: string, other = ''): string =>
  `describe('rows', () => { test('a (1)', (t) => { ${body} }); test('b', () => { ${other} }); });`;
const later = (body: string): string => `test('a', () => { if (attempt === 1) ${busy} });
  test('b', (t, done) => { setTimeout(() => { ${body} }, 100); });`;

test('an inconclusive test is repeated without the others, and passes if it then holds', () => {
  const { status, stdout } = run(row(`if (attempt < 3) ${busy}`, 'if (attempt > 1) throw 1;'), {
    HOLDFAST_NO_SKIPS: '1',
  });
  assert.match(stdout, /pass 2\n.*fail 0\n/);
  assert.equal(status, 0);
});

for (const [title, body] of Object.entries({
  'a test stays inconclusive': row(busy),
  'a repeated test fails': row(`if (attempt === 1) ${busy} if (attempt === 2) throw 1;`),
  'a repeated test does not run': row(`if (attempt === 1) ${busy} t.skip();`),
  'a test fails beside an inconclusive one': row(`if (attempt === 1) ${busy}`, 'throw 1;'),
  'a test fails only the first time': row('if (attempt === 1) throw 1;'),
  'a file is killed': row('', `process.kill(process.pid, 'SIGKILL');`),
  'a file is killed after an inconclusive test': later(`process.kill(process.pid, 'SIGKILL')`),
  'a file exits halfway': later('process.exit(0)'),
  'a file throws after its tests': later(
    `done(); setTimeout(() => { throw new Error('late'); }, 50)`,
  ),
  'a file exits before it has reported anything': row('throw 1;', 'process.exit(0);'),
  'a suite is empty': `describe('rows', () => {});`,
})) {
  test(`the run fails if ${title}`, () => {
    const { status, stdout } = run(body);
    assert.match(stdout, /\bfail 1\n/);
    assert.equal(status, 1);
  });
}

test('a runner that is told to end also ends its test files', { timeout: 120_000 }, async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const { status } = run(`import { connect } from 'node:net';
    connect(${(server.address() as AddressInfo).port}, '127.0.0.1', () => process.kill(process.ppid));`);
  const [socket] = (await once(server, 'connection')) as [Socket];
  t.after(() => socket.destroy());
  await once(socket.resume(), 'close');
  assert.equal(status, 143);
});

test('a mistyped pattern or seed is refused', () => {
  const node = (args: string[], env = {}) =>
    spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8', env });
  const pattern = node(['tools/test.mjs', 'bucket-table', 'core/tabel']);
  assert.match(pattern.stderr, /no test file matches core\/tabel/);
  const seed = node(['dist/test/unit/sim/manual.test.js'], { MANUAL_SEED: 'abc' });
  assert.match(seed.stderr, /MANUAL_SEED must be a whole number/);
  assert.deepEqual([pattern.status, seed.status], [1, 1]);
});
