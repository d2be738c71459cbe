import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { AgentClient } from '../../../src/client/client.ts';
import type { AutomaticStatus } from '../../../src/contract/agent.ts';
import { cli, moduleStatus } from '../../support/cli/fake.ts';

/** Stops a mirror whose primary is n2. */
async function stepsOf(pair: AutomaticStatus | null): Promise<string> {
  const steps: string[] = [];
  const agent = (node: string): Partial<AgentClient> => ({
    onNode: (other) => agent(other) as AgentClient,
    module: async () => moduleStatus({ state: node === 'n2' ? 'PRIM' : 'SECOND', pair }),
    async command() {
      steps.push(`${node} begins`);
      await turn();
      steps.push(`${node} ends`);
      return moduleStatus({ state: 'STOP' });
    },
  });
  await cli(agent('n1') as AgentClient, ['stop', 'web', '-H', 'n1,n2']);
  return steps.join(', ');
}

test('the secondary of a manual mirror stays until its primary has stopped', async () => {
  assert.equal(await stepsOf(null), 'n2 begins, n2 ends, n1 begins, n1 ends');
});

test('the servers of an automatic mirror stop at the same time', async () => {
  assert.equal(await stepsOf({} as AutomaticStatus), 'n1 begins, n2 begins, n1 ends, n2 ends');
});
