import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  admissionRules,
  type Answers,
  repeatedMs,
  withAnswer,
} from '../../../../src/core/peers/admission.ts';

const yes = { accepts: true, admits: false };
const no = { accepts: false, admits: false };
const writerSaysNo = { accepts: false, admits: true };
const gone = { accepts: null, admits: false };

/** Returns whether a server is excluded at `atMs`, after these answers by node and time. */
function isOut(
  atMs: number,
  ...said: readonly (readonly [number, number, typeof yes | typeof gone])[]
) {
  let answers: Answers = {};
  for (const [node, ms, answer] of said) answers = withAnswer(answers, node, answer, ms);
  return admissionRules.isOut(answers, atMs);
}

test('the server that writes cluster.xml is believed at once, whatever others say', () => {
  assert.equal(isOut(0), false);
  assert.equal(isOut(10, [1, 0, yes], [0, 10, writerSaysNo]), true);
  assert.equal(isOut(20, [0, 10, writerSaysNo], [0, 20, yes]), false, 'it is in again');
  assert.equal(
    isOut(9000, [0, 10, writerSaysNo], [0, 20, gone]),
    true,
    'silence takes nothing back',
  );
});

test('others are believed when they repeat it and nobody accepts a call', () => {
  assert.equal(isOut(repeatedMs - 1, [1, 0, no]), false, 'it may have an old file, for a moment');
  assert.equal(isOut(repeatedMs, [1, 0, no], [1, 500, no]), true);
  assert.equal(isOut(9000, [1, 0, no], [0, 0, yes]), false, 'this server has just joined');
  assert.equal(isOut(9000, [1, 0, no], [0, 0, yes], [0, 10, gone]), true);
});
