/** Tests the mirror part of the demo, and how the demo judges its results. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { describe, test } from 'node:test';
import { promisify } from 'node:util';
import { latenessText, lossVerdict } from '../../../src/demo/farm.ts';
import {
  account,
  applicationPart,
  gapVerdict,
  mirrorHosts,
  mirrorLines,
  showMirror,
  takeoverText,
} from '../../../src/demo/mirror.ts';
import type { EventRecord } from '../../../src/contract/agent.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { skip } from '../../support/lab/support.ts';

const absent = existsSync('/usr/lib/postgresql')
  ? skip
  : 'needs PostgreSQL (apt install postgresql)';

const execute = promisify(execFile);

/** Runs a command line that the demo suggests. Rejects if it fails. */
const run = (line: string): Promise<unknown> => execute('sh', ['-c', line], { cwd: packageRoot });

describe('the demo of a mirror', { timeout: 400_000 }, () => {
  test('power pull, resynchronisation and swap under a client that commits; lines to try', {
    skip: absent,
  }, async () => {
    const lab = await Lab.up({ hosts: mirrorHosts, lans: 2, clientAddresses: 10 });
    try {
      assert.equal(await showMirror(lab), true);
      for (const line of mirrorLines(lab)) await run(line);
    } finally {
      await lab.down();
    }
  });

  test('a farm that missed its limit is told from a machine that is too busy', () => {
    assert.deepEqual([lossVerdict(300, 900).isGood, lossVerdict(301, 900).isGood], [true, false]);
    assert.match(lossVerdict(301, 900).text, /too busy .* up to 900 ms/);
    assert.doesNotMatch(lossVerdict(301, 20).text + lossVerdict(300, 900).text, /busy/);
  });

  test('clients that ran late enough to give up answered tries are pointed out', () => {
    assert.match(latenessText({ timeouts: 91, worstTickUs: 76_414 }), /delayed .* up to 76 ms/);
    assert.equal(latenessText({ timeouts: 91, worstTickUs: 15_000 }), '');
    assert.equal(latenessText({ timeouts: 0, worstTickUs: 76_414 }), '');
  });

  test('a row that was acknowledged and is not there is lost', () => {
    assert.deepEqual(account([1, 2, 4], [1, 4], 4), { rows: 3, lost: 1, open: 0, strange: 0 });
  });

  test('a row in doubt may be there or not; no other may', () => {
    const good = { rows: 2, lost: 0, open: 1, strange: 0 };
    assert.deepEqual(account([1, 3], [1, 2, 3], 4), good);
    assert.deepEqual(account([1, 3], [1, 3], 4), { ...good, open: 0 });
    assert.deepEqual(account([1, 3], [0, 1, 3, 5], 4), { ...good, open: 0, strange: 2 });
    assert.deepEqual(account([1, 3], [1, 3, 3], 4), { ...good, open: 0, strange: 1 });
  });

  test('a silence within the aim, a longer one, and one that no busy machine explains', () => {
    const told = (gapMs: number): string => {
      const { isGood, text } = gapVerdict(gapMs);
      return `${isGood} ${text.slice(0, 4)} ${/(met|missed)\)$/.exec(text)?.[1]}`;
    };
    assert.equal(told(999), 'true ok   met');
    assert.equal(told(1000), 'true late missed');
    assert.equal(told(10_000), 'true late missed');
    assert.equal(told(10_001), 'false FAIL missed');
  });

  test("only Holdfast's part is compared with the aim, but the limit is for the whole", () => {
    const { text } = gapVerdict(1400, 550);
    assert.match(text, /^ok .* Holdfast 850 ms \+ PostgreSQL's start 550 ms = 1400 ms .* met\)$/);
    assert.match(gapVerdict(1400, 400).text, /^late .* missed\)$/);
    assert.match(gapVerdict(10_001, 9200).text, /^FAIL /);
    assert.equal(gapVerdict(10_001, 9200).isGood, false);
  });

  const step = (bootMs: number, to: string): EventRecord => ({
    ...{ seq: 1, wallMs: 0, node: 's2', module: 'db', kind: 'transition', text: '' },
    bootMs,
    data: { to },
  });

  test('the application is not charged for time that the lease would have taken anyway', () => {
    const part = (granted: number, started: number, answered: number): number =>
      applicationPart(
        [step(granted, 'secondStopping'), step(started, 'primStarting'), step(answered, 'prim')],
        0,
      );
    assert.equal(part(750, 900, 1400), 500);
    assert.equal(part(750, 760, 1400), 600);
    assert.equal(part(650, 660, 1400), 643);
    assert.equal(part(650, 660, 750), 0);
    assert.equal(applicationPart([step(750, 'secondStopping'), step(1400, 'prim')], 0), 0);
  });

  test('the steps of a takeover count from the pull on', () => {
    const events = [step(90, 'prim'), step(1300, 'secondStopping'), step(1765, 'primGate')];
    const text = takeoverText([...events, step(2100.4, 'prim')], 100);
    assert.match(text, /word 1200 ms, .* started 1665 ms, .* clients 2000 ms$/);
    assert.match(takeoverText(events, 100), /clients never$/);
  });
});
