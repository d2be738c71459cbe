/** Tests the manual pages with `man`, and the completion by pressing Tab in an interactive bash. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { isDeepStrictEqual, promisify } from 'node:util';
import { manualFiles } from '../../../src/cli/manual/index.ts';
import { childrenOf, everyCommand, wordsOf } from '../../../src/cli/manual/tree.ts';
import { buildProgram, main } from '../../../src/cli/program.ts';
import { moduleStatus, TestCluster } from '../../support/api/fixture.ts';
import { root } from '../../support/house/source.ts';
import { fakeIo, FakeNode } from '../../support/cli/fake.ts';

const run = promisify(execFile);
const epoch = 1_800_000_000;
let folder = '';

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'holdfast-manuals-'));
  const env = { SOURCE_DATE_EPOCH: `${epoch}`, TZ: 'Pacific/Honolulu', HOLDFAST_ROOT: folder };
  await run(process.execPath, [`${root}tools/manuals.mjs`, folder], { cwd: folder, env });
});
after(() => rm(folder, { recursive: true }));

test('the files depend on neither the folder nor the time zone', async () => {
  for (const [path, text] of await manualFiles(epoch)) {
    assert.equal(await readFile(join(folder, path), 'utf8'), text, path);
    assert.ok(!text.includes(root), path);
  }
});

test('man shows every command and both files without a warning', async () => {
  const names = await readdir(join(folder, 'man'), { recursive: true });
  const pages = names.filter((name) => /\.\d$/.test(name)).map((name) => join(folder, 'man', name));
  const env = { PATH: process.env['PATH'], LC_ALL: 'C.UTF-8', MANWIDTH: '80' };
  const { stdout, stderr } = await run('man', ['--warnings', '-l', ...pages], { env });
  assert.equal(stderr, '');
  const program = await buildProgram({ io: fakeIo(new FakeNode('n1')).io, exitCode: 0 }, true);
  for (const command of everyCommand(program).filter((one) => childrenOf(one).length === 0)) {
    assert.ok(stdout.includes(wordsOf(command)), wordsOf(command));
  }
  assert.match(stdout, /^SAFEKIT\(1\)/m);
  assert.match(stdout, /<cluster> <lans> <lan>\n +Once or more\./);
  assert.match(stdout, /2027-01-15 +USERCONFIG\.XML\(5\)/);
});

test('help --all names farms and mirrors, and puts the commands into groups', async () => {
  const fake = fakeIo(new FakeNode('n1'));
  let text = '';
  assert.equal(await main(['help', '--all'], { ...fake.io, out: (more) => (text += more) }), 0);
  assert.match(text, /farms that balance in the kernel, and\s+mirrors/);
  assert.match(text, /\nSet up:\n {2}cluster [^]*\nMirrors:\n {2}swap /);
  assert.match(text, /^Where to begin:\n(.+\n)* {2}holdfast protect (.+\n)+ {2}holdfast doctor /);
  assert.doesNotMatch(text, /^ {2}names /m);
});

/**
 * Types each line, presses Tab, and returns what the line has become. Ctrl-A then puts a `#` before
 * it, so that it goes to the history without being run.
 */
async function completed(lines: readonly string[], nodeRoot: string): Promise<string[]> {
  const env = { PATH: `${root}bin:${process.env['PATH']}`, HOLDFAST_ROOT: nodeRoot, HOME: folder };
  const bash = run('setsid', ['-w', 'bash', '--norc', '-i'], { cwd: folder, env });
  const keys = lines.map((line) => `${line}\t\u0001#\n`).join('');
  bash.child.stdin?.end(`. bash-completion/holdfast; history -c\n${keys}history\nexit\n`);
  const { stdout, stderr } = await bash;
  assert.doesNotMatch(stderr, /error|bash: (?!cannot set terminal|no job control)/);
  return [...stdout.matchAll(/^ *\d+ +#(.*)$/gm)].map(([, line]) => line ?? '');
}

async function assertCompletes(cases: Record<string, string>, nodeRoot: string): Promise<void> {
  const wanted = Object.entries(cases).map(([typed, added]) => `${typed}${added}`);
  let lines: string[] = [];
  // The completion gives up on an agent that is late, which any agent is if the machine stands still.
  for (let tries = 0; tries < 5 && !isDeepStrictEqual(lines, wanted); tries++) {
    lines = await completed(Object.keys(cases), nodeRoot);
  }
  assert.deepEqual(lines, wanted);
}

test('Tab completes commands, options, choices and files without an agent', async () => {
  const cases = {
    'holdfast stat': 'us ',
    'holdfast help clu': 'ster ',
    'holdfast cluster reader a': 'dd ',
    'holdfast status --det': 'ail ',
    'holdfast watch --greeting red': 'is ',
    'holdfast watch --greeting=re': 'dis ',
    'holdfast failover -H n1 of': 'f ',
    'holdfast failover --host=n1 of': 'f ',
    'holdfast maintenance of': 'f ',
    'holdfast swap no': 'sync ',
    'holdfast cluster config bash-c': 'ompletion/',
    'holdfast module install postg': 'resql ',
    'holdfast module install bash-c': 'ompletion/',
    'holdfast nam': '',
    'holdfast start ': '',
  };
  await assertCompletes(cases, folder);
});

test('Tab completes the names that the agent knows, and treats them as text', async (t) => {
  const cluster = await TestCluster.make(['n1']);
  t.after(() => cluster.close());
  const { agent, paths } = cluster.node(0);
  agent.modules = [moduleStatus('web'), moduleStatus('x $HOME *')];
  const cases = {
    'holdfast failover on w': 'eb ',
    'holdfast farm drain ': 'n1 ',
    'holdfast status -H n2,': 'n1 ',
    'holdfast log -m x': String.raw`\ \$HOME\ \* `,
  };
  await assertCompletes(cases, join(paths.run, '../..'));
});
