/** Tests that the whole suite can be run in pieces, in a small repository that has the real tools and runner. */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { root, sources } from '../../support/house/source.ts';

/** This repository has nothing to build, so its tiers go straight to the runner. */
const launcher = `import { inForeground } from './lib/step.mjs';
  import { compiled } from './lib/tiers.mjs';
  const files = process.argv.filter((word) => word.endsWith('.test.ts')).map(compiled);
  process.exitCode = await inForeground(process.execPath, ['tools/lib/tests.mjs', ...files]);`;

class Repository {
  readonly dir: string;

  constructor(t: TestContext, origin?: Repository) {
    this.dir = mkdtempSync(join(tmpdir(), 'holdfast-results-'));
    t.after(() => rmSync(this.dir, { recursive: true }));
    if (origin !== undefined) {
      this.git('clone', '-q', origin.dir, '.');
      return;
    }
    this.git('init', '-q');
    cpSync(`${root}tools`, join(this.dir, 'tools'), { recursive: true });
    this.write('tools/test.mjs', launcher);
    this.write('package.json', '{ "type": "module" }');
    this.write('.gitignore', 'build\nran\n');
  }

  git(...args: string[]): string {
    const who = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
    return execFileSync('git', [...who, ...args], { cwd: this.dir, encoding: 'utf8' }).trim();
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.dir, path)), { recursive: true });
    writeFileSync(join(this.dir, path), text);
  }

  addTest(name: string, body = ''): void {
    this.write(`test/${name}.test.ts`, body);
    this.write(
      `dist/test/${name}.test.js`,
      `import { test } from 'node:test'; import { appendFileSync, existsSync } from 'node:fs';
      appendFileSync('ran', '${name} '); test('it', (t) => { ${body} });`,
    );
  }

  commit(): string {
    this.git('add', '.');
    this.git('commit', '-q', '--allow-empty', '-m', 'Change');
    return this.git('rev-parse', 'HEAD').slice(0, 8);
  }

  /** Runs a tool, and also returns which test files it has started. */
  run(tool: string, ...args: string[]) {
    const log = join(this.dir, 'ran');
    rmSync(log, { force: true });
    const options = {
      cwd: this.dir,
      encoding: 'utf8',
      env: { PATH: process.env['PATH'] },
    } as const;
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [`tools/${tool}.mjs`, ...args],
      options,
    );
    const ran = existsSync(log) ? readFileSync(log, 'utf8').trim().split(' ').sort() : [];
    return { status, said: stdout + stderr, ran };
  }

  all = (...args: string[]) => this.run('test-all', 'test/', ...args);

  /** Returns "RESULT COMMIT" for each test file of the record. */
  results(): Record<string, string> {
    const text = readFileSync(join(this.dir, 'test/results.json'), 'utf8');
    const entries = Object.entries(JSON.parse(text) as Record<string, Record<string, string>>);
    return Object.fromEntries(
      entries.map(([name, one]) => [name.slice(5, -8), `${one['result']} ${one['commit']}`]),
    );
  }
}

test('a failure stops nothing, and another machine repeats only what has not passed', (t) => {
  const one = new Repository(t);
  one.addTest('unit/fails', `if (!existsSync('build')) throw new Error('not here');`);
  one.addTest('system/skips', `if (!existsSync('build')) t.skip('this kernel is too old');`);
  one.addTest('long/passes');
  const first = one.commit();
  assert.equal(one.all().status, 1);
  assert.deepEqual(one.results(), {
    'long/passes': `passed ${first}`,
    'system/skips': `skipped ${first}`,
    'unit/fails': `failed ${first}`,
  });
  one.commit();

  const other = new Repository(t, one);
  const listed = other.all('--list');
  assert.deepEqual([listed.status, listed.ran], [1, []]);
  assert.match(listed.said, /fails.test.ts: failed at .*skips.test.ts: skipped at .*1 of 3 have/s);
  other.write('build/present', '');
  const resumed = other.all();
  assert.deepEqual([resumed.status, resumed.ran], [0, ['system/skips', 'unit/fails']]);
  assert.equal(other.all('--list').status, 0);
});

test('a run that is ended keeps the results so far, and starts nothing more', (t) => {
  const repository = new Repository(t);
  repository.addTest('unit/before');
  repository.addTest(
    'system/ends',
    'process.kill(process.ppid); return new Promise(() => setTimeout(() => {}, 60_000));',
  );
  repository.addTest('long/after');
  const commit = repository.commit();
  const { status, ran } = repository.all();
  assert.deepEqual([status, ran], [143, ['system/ends', 'unit/before']]);
  assert.deepEqual(repository.results(), { 'unit/before': `passed ${commit}` });
});

test('a pass on earlier code counts only if that is allowed, and never for a changed test', (t) => {
  const repository = new Repository(t);
  for (const name of ['same', 'changed', 'deleted']) repository.addTest(`unit/${name}`);
  const first = repository.commit();
  repository.all();
  repository.addTest('unit/changed', '/* It is different now. */');
  repository.git('rm', '-q', 'test/unit/deleted.test.ts');
  assert.match(repository.all().said, /each result names a commit, so commit .* first/);
  const second = repository.commit();

  assert.deepEqual(repository.all('--since', first).ran, ['unit/changed']);
  assert.deepEqual(repository.results(), {
    'unit/changed': `passed ${second}`,
    'unit/same': `passed ${first}`,
  });
  assert.deepEqual(repository.all().ran, ['unit/same']);
  assert.deepEqual(repository.all('--again').ran, ['unit/changed', 'unit/same']);
  assert.match(repository.all('--since', 'nowhere').said, /nowhere is not a commit of this branch/);
});

test('a test that is inconclusive at first is recorded with the result of its repetition', (t) => {
  const repository = new Repository(t);
  const once = (mark: string) => `if (!existsSync('.git/${mark}')) {
    appendFileSync('.git/${mark}', ''); throw new Error('inconclusive: the machine was busy'); }`;
  repository.addTest('unit/holds', once('holds'));
  repository.addTest('unit/fails', `${once('fails')} throw new Error('wrong');`);
  const commit = repository.commit();
  assert.equal(repository.all().status, 1);
  assert.deepEqual(repository.results(), {
    'unit/fails': `failed ${commit}`,
    'unit/holds': `passed ${commit}`,
  });
});

test('CI takes the tests that have waited longest and fit its time, and then moves on', (t) => {
  const repository = new Repository(t);
  for (const name of ['never', 'old', 'old-too', 'recent']) repository.addTest(`long/${name}`);
  const [old, recent] = [repository.commit(), repository.commit()];
  const passed = (commit: string, minutes: number) => ({
    result: 'passed',
    seconds: minutes * 60,
    commit,
  });
  const latest = repository.commit();
  const record = {
    'test/long/old.test.ts': passed(old, 15),
    'test/long/old-too.test.ts': passed(old, 15),
    'test/long/recent.test.ts': passed(recent, 15),
    lintian: passed(latest, 1),
    reproducible: passed(latest, 1),
  };
  repository.write('test/results.json', JSON.stringify(record));
  repository.commit();

  const first = repository.run('test-share');
  assert.deepEqual([first.status, first.ran], [0, ['long/never', 'long/old-too']]);
  assert.ok(repository.run('test-share').ran.includes('long/old'));
  assert.ok(repository.run('test-share').ran.includes('long/recent'));
  assert.equal(repository.git('status', '--porcelain'), '');
});

test('the whole suite has every test file exactly once', async () => {
  const { everything } = (await import(`${root}tools/lib/suite.mjs`)) as {
    everything: () => string[];
  };
  const isTest = (path: string): boolean => path.endsWith('.test.ts');
  const files = sources(['test'], ['.ts']).map(({ path }) => path);
  assert.deepEqual(everything().filter(isTest).sort(), files.filter(isTest).sort());
});
