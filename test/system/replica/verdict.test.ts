/** Tests the check of the prefix runs (replica_tool check-prefix) with hand-written histories. */
import assert from 'node:assert/strict';
import { linkSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test, type TestContext } from 'node:test';
import { run, tool } from '../../support/replica/pair.ts';

/** The modification time of all files in the copy. */
const time = '1700000000.0';

/**
 * Returns a history in which an empty file got two names, followed by a write that did not return,
 * and by `last`, which did.
 */
function history(last: string): string {
  return [
    'history 1',
    'b 0 1 10 create f % 0 0 0 420',
    `e 0 1 11 0 ${time} ${time}`,
    'b 0 2 12 link f h 0 0 0 0',
    `e 0 2 13 0 ${time}`,
    'b 0 3 14 write f % 0 100 7 0',
    `b 0 4 15 ${last} 0 0 0 0`,
    `e 0 4 16 0 ${time} ${time}`,
    '',
  ].join('\n');
}

/**
 * Returns a history in which a file was created and truncated. `seconds` is the modification time
 * that the application saw.
 */
const truncated = (seconds: number): readonly string[] => [
  'history 1',
  'b 0 1 10 create f % 0 0 0 420',
  `e 0 1 11 0 1699999990.0 ${time}`,
  'b 0 2 12 truncate f % 0 0 0 0',
  `e 0 2 13 0 ${seconds}.0`,
];

interface Verdict {
  readonly code: number;
  readonly out: string;
}

/** Returns the result of the check for a copy that contains one empty file with these names. */
async function verdict(
  t: TestContext,
  text: string,
  names: readonly string[],
  least: string,
): Promise<Verdict> {
  const folder = mkdtempSync(join(tmpdir(), 'holdfast-verdict-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const copy = join(folder, 'copy');
  const domain = join(copy, 'domain0');
  mkdirSync(domain, { recursive: true });
  writeFileSync(join(copy, 'appends'), '');
  writeFileSync(join(domain, 'f'), '', { mode: 0o644 });
  for (const name of names) linkSync(join(domain, 'f'), join(domain, name));
  for (const path of [join(domain, 'f'), domain]) utimesSync(path, 1_700_000_000, 1_700_000_000);
  const log = join(folder, 'history.log');
  writeFileSync(log, text);
  const { code, out } = await run(tool, ['check-prefix', log, copy, '--least', least]);
  return { code: code ?? -1, out };
}

describe('the judge of prefix runs', () => {
  test('a rename that returned demands all before it', async (t) => {
    const { code, out } = await verdict(t, history('rename f g'), ['h'], 'all');
    assert.equal(code, 1);
    assert.match(out, /operation 4 \(rename f g 0 0 0 0\) is missing, and it had returned/);
  });

  for (const last of ['exchange f h', 'rename f h', 'rename f f']) {
    test(`${last}, two names of one file, is done by the kernel alone and demands nothing`, async (t) => {
      const { code, out } = await verdict(t, history(last), ['h'], 'all');
      assert.equal(code, 0, out);
    });
  }

  test('a write that was done twice may have the time of the first, until it was synced', async (t) => {
    const judge = (...lines: readonly string[]): Promise<Verdict> =>
      verdict(t, `${lines.join('\n')}\n`, [], 'fsync');
    const begun = await judge(...truncated(1_700_000_005));
    assert.equal(begun.code, 0, begun.out);
    const synced = await judge(
      ...truncated(1_700_000_005),
      'b 0 3 14 fdatasync f % 0 0 0 0',
      'e 0 3 15 0',
    );
    assert.equal(synced.code, 1);
    assert.match(synced.out, /operation 2 .* is missing, and an fsync that covers it has returned/);
    const later = await judge(...truncated(1_699_999_995));
    assert.equal(later.code, 1);
    assert.match(later.out, /is in no state that it had/);
  });
});
