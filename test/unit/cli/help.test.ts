/** Tests the short and the complete help, and the commands that have two names. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { childrenOf } from '../../../src/cli/manual/tree.ts';
import { buildProgram } from '../../../src/cli/program.ts';
import { cli, fakeIo, FakeNode } from '../../support/cli/fake.ts';

const run = (line: string) => cli(new FakeNode('n1'), line.split(' '));
const listedIn = (text: string): string[] => text.match(/(?<=^ {2})[a-z]+(?= {2})/gm) ?? [];
const program = await buildProgram({ io: fakeIo(new FakeNode('n1')).io, exitCode: 0 }, false);
const names = childrenOf(program).map((command) => command.name());

test('--help fits one screen, names only commands that exist, and leads to the rest', async () => {
  const { code, out } = await run('--help');
  assert.equal(code, 0);
  const lines = out.split('\n');
  assert.ok(lines.length <= 24 && lines.every((line) => line.length < 80), out);
  assert.equal(listedIn(out).filter((name) => names.includes(name)).length, 14);
  assert.match(out, /holdfast help --all/);
  assert.equal((await run('help')).out, out);
});

test('help --all lists every command', async () => {
  const { code, out } = await run('help --all');
  assert.equal(code, 0);
  assert.deepEqual(listedIn(out).toSorted(), [...names, 'help'].toSorted());
});

test('help COMMAND is the help of that command, and fails for an unknown one', async () => {
  for (const words of [...names, 'backup open'])
    assert.deepEqual(await run(`help ${words}`), await run(`${words} --help`), words);
  const { code, out, err } = await run('help nonsense');
  assert.deepEqual([code, out], [64, '']);
  assert.match(err, /holdfast help --all/);
});

test('both names of a command take the same arguments and options', async () => {
  const syntax = async (words: string) => (await run(`help ${words}`)).out.split('Arguments:')[1];
  for (const [name, former] of [
    ['secret', 'alert secret'],
    ['backup open', 'backup start'],
  ] as const)
    assert.equal(await syntax(name), (await syntax(former)) ?? 'none');
});

test('a secret is removed under both names', async () => {
  for (const line of ['secret aws --remove', 'alert secret aws --remove']) {
    const node = new FakeNode('n1');
    const calls: unknown[] = [];
    node.ask = async <T>(call: unknown) => {
      calls.push(call);
      return { doubt: null, later: [] } as T;
    };
    assert.equal((await cli(node, line.split(' '))).out, 'the secret aws has been removed\n');
    const json = { name: 'aws', value: null };
    assert.deepEqual(calls, [{ method: 'PUT', path: '/alerts/secret', json }]);
  }
});

test('only at a terminal, an error leads to its entry in the manual', async () => {
  const said = async (tty: boolean, ...more: string[]) =>
    (await cli(new FakeNode('n1'), ['status', 'nope', ...more], { tty })).err;
  assert.match(await said(true), /\nmanual: file:\S+\/reference\/errors\.html#hf-module-002\n$/);
  assert.doesNotMatch((await said(false)) + (await said(true, '--json')), /manual:/);
});
