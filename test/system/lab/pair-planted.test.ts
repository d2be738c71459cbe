/**
 * Tests that the checks of the random runs (pair-nemesis.ts) find each planted bug of an automatic
 * mirror.
 */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { pairNemesisRun, type Planted } from '../../support/lab/pair-nemesis.ts';
import { FilesWorkload } from '../../support/lab/pair-workloads.ts';
import { skip } from '../../support/lab/support.ts';

describe('planted bugs of a mirror that decides', { skip }, () => {
  const planted: readonly (readonly [what: string, bug: Planted, seen: RegExp])[] = [
    [
      'a takeover without the register',
      {
        rule: 'takeoverNeedsSwap',
        plan: [
          ['cut from witness', 's2', 0],
          ['cut', 's2', 8000],
        ],
      },
      /answered at the same time/,
    ],
    [
      'an acknowledgement without the peer',
      {
        engine: 'ack_without_peer',
        // The clients must write after the cut, and the power must fail before s1 continues alone.
        suspect: '3s',
        plan: [
          ['cut', 's1', 1000],
          ['power', 's1', 1000],
        ],
      },
      /is lost: .* acknowledged it/,
    ],
  ];
  for (const [what, bug, seen] of planted) {
    test(`${what} is found`, async () => {
      const { problems } = await pairNemesisRun(1, {
        workload: new FilesWorkload(),
        steps: 0,
        planted: bug,
      });
      assert.match(problems.join('\n'), seen);
    });
  }
});
