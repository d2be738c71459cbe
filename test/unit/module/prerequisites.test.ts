/** Tests what a module's own check of its prerequisites may print, and what happens if it fails. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { readFindings, runPrerequisites } from '../../../src/module/prerequisites.ts';

describe('bin/prerequisites', () => {
  let bin = '';
  before(() => {
    bin = mkdtempSync(join(tmpdir(), 'holdfast-prerequisites-'));
  });
  after(() => rmSync(bin, { recursive: true, force: true }));

  const run = (script: string) => {
    writeFileSync(join(bin, 'prerequisites'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
    return runPrerequisites(bin, { PATH: '/usr/bin:/bin', DIR: '/srv/x' });
  };

  test('reads the lines with known words, and ignores all others', () => {
    const { found, shared } = readFindings(`run without a sentence before it
ok It is there.
missing  A program is missing.${' '}
run apt install it
<b>chatter</b>
advice A password would help.
same the version: 17
alike the user's number: 101
alike`);
    assert.deepEqual(found, [
      { state: 'met', text: 'It is there.', command: '' },
      { state: 'missing', text: 'A program is missing.', command: 'apt install it' },
      { state: 'advice', text: 'A password would help.', command: '' },
    ]);
    assert.deepEqual(shared, [
      { name: 'the version', value: '17', state: 'missing' },
      { name: "the user's number", value: '101', state: 'advice' },
    ]);
  });

  test('has the variables of the module', async () => {
    const { found } = await run('echo "ok $DIR"');
    assert.equal(found[0]?.text, '/srv/x');
  });

  test('is optional, and a script that fails or cannot be started is reported', async () => {
    assert.deepEqual(await runPrerequisites(join(bin, 'none'), {}), { found: [], shared: [] });
    const failed = await run('echo "ok One."; echo "no such thing" >&2; exit 3');
    assert.deepEqual(
      failed.found.map(({ state }) => state),
      ['met', 'missing'],
    );
    assert.match(failed.found[1]?.text ?? '', /no such thing$/);
    writeFileSync(join(bin, 'prerequisites'), '#!/no/such/shell\n', { mode: 0o755 });
    const { found } = await runPrerequisites(bin, {});
    assert.match(found[0]?.text ?? '', /\/no\/such\/shell/);
  });
});
