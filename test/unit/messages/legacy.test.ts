import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { mirrorReasons } from '../../../src/core/mirror/machine.ts';
import { formerSentences } from '../../../src/messages/legacy.ts';
import { refusalErrors } from '../../../src/errors/refusal.ts';
import { simulatedStates } from '../../support/sim/mirror-states.ts';
import { MemoryFile } from '../../../src/agent/mirror/automatic/state.ts';
import { forWire, parsePairMessage } from '../../../src/agent/mirror/automatic/wire.ts';
import { asReason, reason } from '../../../src/messages/reason.ts';
import { sentenceOf, wording } from '../../../src/messages/wording.ts';
import { errorOf, explainRefusal } from '../../../src/messages/explain.ts';

const states = simulatedStates(60);

/** Returns a sentence of the registry with words in place of its placeholders. */
function sample(sentence: string): string {
  const words: Readonly<Record<string, string>> = {
    node: 'db2',
    epoch: '7',
    known: '9',
    own: '1',
    newest: '2',
    state: 'PRIM (Ready)',
    readiness: 'Ready',
    copy: 'has a copy that is stale',
    verb: 'swap nosync',
    count: '3',
    seconds: '86400',
    action: 'restart',
    by: 'health',
    script: 'start_prim',
    dir: '/srv/some data',
    module: 'db',
    addrs: '10.0.0.1, 10.1.0.1',
    other: '4',
    devices: 'eth0, eth1',
    common: '19',
    cause: 'db2 is silent on all networks',
    reason: 'something happened',
  };
  return sentence.replace(/\{(\w+)\}/g, (_, name: string) => words[name] ?? assert.fail(name));
}

describe('what a mirror says of its decisions', () => {
  it('is told by each sentence of the registry, and by no other one before it', () => {
    for (const [code, { sentence }] of Object.entries(refusalErrors)) {
      assert.equal(explainRefusal(sample(sentence), 'db')?.code, code, sentence);
    }
  });

  it('keeps its code when a server of an earlier version says it', () => {
    const last = JSON.parse(
      readFileSync('test/fixtures/sentences-7e58bb78.json', 'utf8'),
    ) as typeof formerSentences;
    for (const [code, all] of [...Object.entries(formerSentences), ...Object.entries(last)]) {
      for (const sentence of [all].flat())
        assert.equal(explainRefusal(sample(sentence), 'db')?.code, code, sentence);
    }
  });

  it('is said by a machine: no sentence has outlived its use', () => {
    const source = ['src/core', 'src/machine', 'src/agent', 'src/messages']
      .flatMap((folder) =>
        readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((file) =>
          join(folder, file),
        ),
      )
      .filter((file) => file.endsWith('.ts'))
      .map((file) => readFileSync(file, 'utf8'))
      .join('\n');
    const names = new Map(
      Array.from(source.matchAll(/^ {2}(\w+): '(HF-MIRROR-1\d\d)',$/gm), ([, name, code]) => [
        code,
        name,
      ]),
    );
    for (const code of wording.keys()) {
      const name = names.get(code) ?? code;
      assert.ok(source.includes(`'${name}'`), code);
    }
  });

  it('has a next step that names what the sentence names', () => {
    const text = 'waiting for db2, which has the up-to-date data (epoch 7)';
    const { code, hint } = explainRefusal(text, 'shop') ?? assert.fail();
    assert.equal(code, 'HF-MIRROR-120');
    assert.match(hint, /^Start db2: .*`holdfast primforce -m shop`/);
    for (const { sentence } of Object.values(refusalErrors)) {
      assert.doesNotMatch(explainRefusal(sample(sentence), 'db')?.hint ?? '{', /\{\w+\}/);
    }
  });

  it('is not made up for sentences of other parts', () => {
    const apart =
      'both servers of db accepted changes while they were disconnected: 4 here, 0 on s1, after change 19';
    assert.equal(explainRefusal(apart, 'db')?.code, 'HF-MIRROR-016');
    const full =
      'the replication engine of db refused open: /srv/some data is not empty: a new secondary begins with empty directories (CONTENT)';
    assert.match(explainRefusal(full, 'db')?.hint ?? '', /right data, run `holdfast prim -m db`/);
    for (const text of ['', 'both servers accepted changes', 'not taking over']) {
      assert.equal(explainRefusal(text, 'db'), null, text);
    }
  });

  it('has the same code under faults, whether it arrives as a reason or as a sentence', () => {
    const codes = new Set<string>();
    for (const why of states.flatMap(mirrorReasons)) {
      // This sentence comes from the engine, which has its own errors.
      if (why === 'this copy has failed') continue;
      const text = sentenceOf(why);
      const { code, hint } = explainRefusal(text, 'db') ?? assert.fail(text);
      codes.add(code);
      // The simulated disk and engine report plain words.
      if (typeof why === 'string') continue;
      const error = errorOf(why, 'db');
      assert.deepEqual([error?.code, error?.message, error?.hint], [code, text, hint]);
    }
    assert.ok(codes.size > 20, [...codes].join(' '));
  });
});

describe('between versions', () => {
  // The schemas of both formats accept only sentences, as those of older versions do.
  it('a status is sent with sentences', () => {
    for (const {
      peer: { status },
    } of states)
      if (status !== null) assert.ok(parsePairMessage(forWire(status)));
  });

  it('a saved state keeps its reasons, even if an older or a later agent has written it', (t) => {
    const folder = mkdtempSync(join(tmpdir(), 'holdfast-reasons-'));
    t.after(() => rmSync(folder, { recursive: true }));
    const [file, path] = [new MemoryFile(folder, 'db'), join(folder, 'modules/db.pair')];
    const hold = reason('rule', { label: 'module_failure', reason: 'it is down' });
    for (const { config: _, ...all } of states) {
      const state = { ...all, hold, peer: { ...all.peer, status: null } };
      file.write(0, state);
      assert.deepEqual(file.read()?.state, state);
      const saved = JSON.parse(readFileSync(path, 'utf8')) as object;
      const refusal = state.refusal ?? '';
      for (const reasons of [undefined, [[sentenceOf(refusal), { code: 'later', values: {} }]]]) {
        writeFileSync(path, JSON.stringify({ ...saved, reasons }));
        const read = file.read()?.state ?? assert.fail();
        assert.deepEqual(read.hold, hold);
        assert.equal(asReason(read.refusal ?? '').code, asReason(refusal).code);
        assert.deepEqual(read.why.map(sentenceOf), state.why.map(sentenceOf));
      }
    }
  });
});
