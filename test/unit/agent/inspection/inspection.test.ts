/** Tests the parts of an inspection on real files and processes. test/long/lab/spoiled-*.test.ts test the whole. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { traitsOfPath } from '../../../../src/machine/inspection/checksums.ts';
import type { Role } from '../../../../src/machine/inspection/files.ts';
import { findLinks } from '../../../../src/machine/inspection/links.ts';
import { judgePrerequisites } from '../../../../src/machine/inspection/script.ts';
import { readFindings, runPrerequisites } from '../../../../src/module/prerequisites.ts';

/** Makes a folder with these files. A content that begins with an arrow makes a link. */
function folderWith(t: TestContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'holdfast-inspection-'));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  for (const [name, content] of Object.entries(files)) {
    const path = join(root, name);
    mkdirSync(dirname(path), { recursive: true });
    if (content.startsWith('-> ')) symlinkSync(content.slice(3), path);
    else writeFileSync(path, content, { mode: 0o755 });
  }
  return root;
}

test('only links to data outside are reported, and a known one is found beyond the limit', (t) => {
  const dir = folderWith(t, {
    'a/b/c/fast': '-> /holdfast-none/fast',
    'a/relative': `-> ${'../'.repeat(20)}holdfast-none/relative`,
    'a/inside': '-> ../file',
    loop: '-> loop',
    shell: '-> /bin/sh',
    null: '-> /dev/null',
    logs: '-> /var/log/app',
    'local/link': '-> /holdfast-none/skipped',
    ignored: '-> /holdfast-none/ignored/file',
  });
  const skip = [{ kind: 'path', value: 'local', only: false }] as const;
  const scope = { dirs: [dir], skip, ignored: ['/holdfast-none/ignored'] };
  const found = (known: readonly string[], limit: number) => {
    const { escapes, isComplete } = findLinks(scope, known, limit);
    return [isComplete, ...escapes.map(({ path }) => path)];
  };
  assert.deepEqual(found([], 10_000), [true, '/holdfast-none/relative', '/holdfast-none/fast']);
  assert.deepEqual(found([`${dir}/a/b/c/fast`, `${dir}/gone`], 10), [false, '/holdfast-none/fast']);
});

test('checksums depend on the content and the key, but not on leftovers', (t) => {
  const traits = (files: Readonly<Record<string, string>>, key = 'key') =>
    traitsOfPath(folderWith(t, files), '/etc/app', [], key)?.map(({ name, value }) => [
      name,
      value,
    ]);
  const plain = { aliases: 'one', again: '-> .' };
  assert.deepEqual(traits({ ...plain, 'aliases~': 'x', 'aliases.db': 'x' }), traits(plain));
  assert.notDeepEqual(traits({ ...plain, aliases: 'two' }), traits(plain));
  assert.notDeepEqual(traits(plain, 'another key'), traits(plain));
});

test('only what a secondary lacks for a start blocks a swap', () => {
  const said = readFindings(`missing A program.
risk A unit is enabled.
missing The distribution starts redis, but the module must do that.
advice A password.`);
  const blocks = (role: Role) =>
    judgePrerequisites(said, role, {}, 'key').findings.map(({ blocksSwap }) => blocksSwap);
  assert.deepEqual(blocks('standby'), [true, false, false]);
  assert.deepEqual(blocks('serving'), [false, false]);
});

test('a password that a script prints is not passed on', () => {
  const said = readFindings('missing No login: hunter2\nrun login hunter2\nsame the word: hunter2');
  const judged = judgePrerequisites(said, 'standby', { PASSWORD: 'hunter2' }, 'key');
  assert.doesNotMatch(JSON.stringify(judged), /hunter2/);
});

test('a script that is killed is a risk, but blocks no swap', async (t) => {
  const bin = folderWith(t, { prerequisites: '#!/bin/sh\nsleep 600\n' });
  const abort = new AbortController();
  const running = runPrerequisites(bin, { PATH: '/usr/bin:/bin' }, abort.signal);
  abort.abort();
  const [finding] = judgePrerequisites(await running, 'standby', {}, 'key').findings;
  assert.match(JSON.stringify(finding), /it failed.*"blocksSwap":false/);
});
