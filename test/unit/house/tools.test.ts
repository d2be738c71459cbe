/** Tests the tools that run before anything is installed, with substitutes for dpkg and apt. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { numbered, root, sources } from '../../support/house/source.ts';

describe('packages of the machine', () => {
  let folder = '';
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'holdfast-tools-'));
    await mkdir(join(folder, 'usr/sbin'), { recursive: true });
  });
  afterEach(() => rm(folder, { recursive: true }));

  const script = (name: string, text: string): Promise<void> =>
    writeFile(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });

  /** Creates a dpkg-query that prints these lines, and an apt-get that records its arguments. */
  async function machine(installed: readonly string[], aptExit = 0): Promise<void> {
    await script('dpkg-query', `printf '%s\\n' ${installed.map((line) => `'${line}'`).join(' ')}`);
    await script('apt-get', `echo "$@" >>'${join(folder, 'asked')}'; echo noise; exit ${aptExit}`);
  }

  /** Runs code that can use the functions of the tools. A StepError leads to exit code 1. */
  function tool(code: string, path = `${folder}:/usr/bin:/bin`) {
    const text = `
      import { needNode, needPackages, packagesOf } from '${root}tools/lib/machine.mjs';
      import { runMain } from '${root}tools/lib/step.mjs';
      await runMain(() => { ${code} });`;
    const run = spawnSync(process.execPath, ['--input-type=module', '-e', text], {
      encoding: 'utf8',
      env: { PATH: path, DPKG_ROOT: folder },
    });
    return { out: run.stdout, err: run.stderr, code: run.status };
  }

  /** Returns the packages that tools/packages.json lists for these groups. */
  async function packagesOf(...groups: string[]): Promise<string[]> {
    const text = await readFile(`${root}tools/packages.json`, 'utf8');
    const table = JSON.parse(text) as Record<string, { apt: string[] }>;
    return [...new Set(groups.flatMap((group) => table[group]?.apt ?? []))].sort();
  }

  const asked = (): Promise<string> => readFile(join(folder, 'asked'), 'utf8');

  test('all there: nothing is said or done', async () => {
    await machine([]);
    await script('dpkg-query', 'shift 3; for name in "$@"; do echo "$name:amd64 installed"; done');
    assert.deepEqual(tool("needPackages(['build', 'lab', 'test'], true);"), {
      out: '',
      err: '',
      code: 0,
    });
    assert.ok(!existsSync(join(folder, 'asked')));
  });

  test('root: what is missing is named, and then installed', async () => {
    const there = await packagesOf('bench', 'test');
    const lines = there.filter((name) => name !== 'keepalived').map((name) => `${name} installed`);
    await machine(['keepalived config-files', ...lines]);
    const { out, err, code } = tool("needPackages(['bench', 'test'], true);");
    assert.match(out, /^holdfast: apt-get install --no-install-recommends keepalived\n/);
    assert.equal(err, '');
    assert.equal(code, 0);
    assert.match(await asked(), /^update -qq\n.*\ninstall [a-z -]* keepalived\n$/s);
  });

  test('root: the policy of the machine comes back after an installation that was killed', async () => {
    const policy = join(folder, 'usr/sbin/policy-rc.d');
    const install = `process.env.TMPDIR = '${folder}'; needPackages(['demo'], true);`;
    await script('usr/sbin/policy-rc.d', 'exit 104');
    await machine([]);
    await script('apt-get', '[ -z "$HOLDFAST_INSTALLING" ] || kill -KILL $PPID');
    assert.match(tool(install).err, /interrupted/);
    assert.equal(spawnSync(policy, ['nginx', 'start']).status, 104);
    await machine([]);
    assert.equal(tool(install).code, 0);
    assert.equal(await readFile(policy, 'utf8'), '#!/bin/sh\nexit 104\n');
  });

  test('not root: the exact line, and exit code 1', async () => {
    await machine([]);
    const { out, err, code } = tool("needPackages(['bench', 'test'], false);");
    assert.equal(out, '');
    assert.match(err, /only root can install them/);
    const all = (await packagesOf('bench', 'test')).join(' ');
    const line = `  sudo sh tools/lib/apt-install.sh ${all}`;
    assert.ok(err.split('\n').includes(line), err);
    assert.equal(code, 1);
    assert.ok(!existsSync(join(folder, 'asked')));
  });

  test('apt fails: its output and what to run', async () => {
    await machine([], 100);
    const { err, code } = tool("needPackages(['bench'], true);");
    assert.match(err, /^noise\nholdfast: apt-get failed; .* keepalived [a-z0-9 -]*\n$/);
    assert.equal(code, 1);
  });

  test('another distribution: the names, and on', () => {
    const { out, code } = tool("needPackages(['bench'], true);", folder);
    assert.match(out, /not a Debian or Ubuntu machine; needed are: [a-z0-9 -]*keepalived/);
    assert.equal(code, 0);
  });

  test('Node: older ones are told which is needed', () => {
    for (const version of ['20.20.2', '25.9.0', '4.0.0']) {
      const { err, code } = tool(`needNode('${version}');`);
      assert.match(err, new RegExp(`^holdfast: Node 26 or newer is needed, this is ${version}`));
      assert.equal(code, 1);
    }
    for (const version of ['26.0.0', '26.10.0', '27.1.0']) {
      assert.equal(tool(`needNode('${version}');`).code, 0);
    }
  });
});

test('with an older Node.js, the command and the agent say which one they need', () => {
  const older = `Object.defineProperty(process.versions, 'node', { value: '24.16.0' })`;
  for (const program of ['bin/holdfast', 'dist/programs/agent.js']) {
    const words = [`--import=data:text/javascript,${older}`, join(root, program), '--version'];
    const { status, stderr } = spawnSync(process.execPath, words, { encoding: 'utf8' });
    assert.match(
      stderr,
      /^error\[HF-SETUP-005\] Holdfast needs Node\.js 26 or newer, .* 24\.16\.0$/m,
    );
    assert.equal(status, 64);
  }
});

test('the tools import nothing that is not there before npm ci', () => {
  // These run only after the packages have been installed.
  const tools = sources(['tools'], ['.mjs']).filter(
    ({ path }) => !/^tools\/(docs|manuals|manual\/|promises|template-history)/.test(path),
  );
  assert.ok(tools.length > 5);
  for (const { path, text } of tools) {
    for (const [line, code] of numbered(text)) {
      const target = /\bfrom '([^']+)'|\bimport\('([^']+)'\)/.exec(code);
      const name = target?.[1] ?? target?.[2];
      if (name !== undefined) assert.match(name, /^(node:|\.\/)/, `${path}:${line}`);
    }
  }
});

describe('the progress of a build', () => {
  /** Runs make with a rule that announces 4,000 files as node-gyp does, and then runs `last`. */
  function make(last: string) {
    const rule = `--eval=all: ; @${"echo '  CXX(target) a.o';".repeat(4000)} ${last}`;
    const text = `
      import { makeWithProgress } from '${root}tools/lib/progress.mjs';
      import { runMain } from '${root}tools/lib/step.mjs';
      await runMain(() => makeWithProgress('engines', ['make', '-f/dev/null', ${JSON.stringify(rule)}]));`;
    return spawnSync(process.execPath, ['--input-type=module'], { encoding: 'utf8', input: text });
  }

  test('the files are counted beforehand, and warnings are not shown', () => {
    const { stdout, stderr, status } = make('echo noise >&2');
    assert.match(stdout, /^holdfast: engines: 4000 files, which take \d+ to \d+ s\n[^]*done in/);
    assert.deepEqual([stderr, status], ['', 0]);
  });

  test("a failure shows the compiler's words, without the list of files", () => {
    const { stderr, status } = make('echo wrong type >&2; false');
    assert.match(stderr, /^wrong type\n.*\nholdfast: engines failed \(exit code 2\)\n$/);
    assert.equal(status, 1);
  });
});
