import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { releaseText } from '../../../../src/cli/release-text.ts';
import { compareReleases, releaseOfProcess } from '../../../../src/machine/running-release.ts';
import { packageRoot } from '../../../../src/system/version.ts';

/** Runs a program from a tree with these files. Returns its pid, and a function that builds it again. */
async function runFrom(t: TestContext, files: Readonly<Record<string, string>>) {
  // The folder for temporary files may not allow programs.
  const root = mkdtempSync(join(packageRoot, 'dist/release-'));
  t.after(() => rmSync(root, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(root, name), text);
  mkdirSync(join(root, 'build/Release'), { recursive: true });
  const program = join(root, 'build/Release/cat');
  copyFileSync('/bin/cat', program);
  const child = spawn(program);
  t.after(() => child.kill());
  await once(child, 'spawn');
  const rebuild = (): void => {
    rmSync(program);
    copyFileSync('/bin/cat', program);
  };
  return { pid: child.pid ?? 0, rebuild };
}

test('a process of a checkout has its version, until the checkout is built again', async (t) => {
  const { pid, rebuild } = await runFrom(t, { 'package.json': '{"version":"0.1.0"}' });
  assert.equal((await releaseOfProcess(pid))?.id, '0.1.0');
  rebuild();
  assert.equal((await releaseOfProcess(pid))?.id, 'an earlier build');
});

test('a process of a package has the id of its release, also after a repair', async (t) => {
  const files = { 'package.json': '{"version":"0.2.0"}', release: '0.2.0-ab12\n' };
  const { pid, rebuild } = await runFrom(t, files);
  rebuild();
  assert.deepEqual(await releaseOfProcess(pid), { version: '0.2.0', id: '0.2.0-ab12' });
});

test('the status names what runs, what is installed, and the next step', () => {
  const of = (id: string) => ({ version: id.replace(/-.*/, ''), id });
  const text = (agent: string, daemon: string): string =>
    releaseText(
      'n1',
      compareReleases(of('0.2.1-bb'), [
        { part: 'agent', module: null, release: of(agent) },
        { part: 'holdfastd', module: null, release: of(daemon) },
      ]),
    );
  assert.equal(text('0.2.1-bb', '0.2.1-bb'), '');
  assert.match(text('0.2.1-bb', '0.2.0-aa'), /runs 0\.2\.0, installed 0\.2\.1 .*upgrade -H/);
  assert.match(text('0.2.1-bb', '0.2.1-aa'), /runs 0\.2\.1-aa, installed 0\.2\.1-bb /);
  assert.match(text('0.2.0-aa', '0.2.0-aa'), /agent, holdfastd.*`holdfast upgrade agent` on n1/);
});
