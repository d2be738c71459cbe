import assert from 'node:assert/strict';
import { test } from 'node:test';
import { verdictText } from '../../../src/cli/protection-text.ts';
import type { AgentClient, Call } from '../../../src/client/client.ts';
import type { Protection, Risk } from '../../../src/contract/protection.ts';
import { cli } from '../../support/cli/fake.ts';

const atRisk: Protection = { verdict: 'atRisk', risks: [], inspectedWallMs: null, lastDrill: null };
const answering = (answer: (call: Call) => unknown) =>
  ({ ask: async (call: Call) => answer(call) }) as AgentClient;

test('the status leads to the remedy of a risk that needs one', () => {
  const shown = (code: string, accepted: boolean): string =>
    verdictText(
      'db',
      { ...atRisk, risks: [{ reason: { code }, text: '', accepted } as Risk] },
      false,
    );
  assert.match(shown('HF-RISK-016', false), /`holdfast risk list db`/);
  assert.doesNotMatch(shown('HF-RISK-016', true) + shown('HF-RISK-005', false), /risk list/);
});

test('a risk and its module may come in either order', async () => {
  const calls: Call[] = [];
  const agent = answering((call) => {
    calls.push(call);
    return { ...atRisk, acceptances: [] };
  });
  await cli(agent, ['risk', 'accept', 'hf-risk-013', 'db']);
  await cli(agent, ['risk', 'accept', 'db', 'hf-risk-013']);
  assert.equal(calls[0]?.path, '/modules/db/risks');
  assert.deepEqual(calls[1], calls[0]);
});

test('the recovery of a drill keeps its tenths of a second', async () => {
  const report = { outcome: 'passed', recoveryMs: 1900, beganWallMs: 0, log: [], reason: null };
  const { out } = await cli(
    answering(() => [report]),
    ['drill', '--reports', 'db'],
  );
  assert.match(out, /recovery took 1\.9 s/);
});
