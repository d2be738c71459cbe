/** Tests that the forms of the ready-made modules do not stop the agent. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fillForm, templates } from '../../../../src/cluster/modules/forms.ts';
import { parseClusterConfig } from '../../../../src/config/cluster.ts';

const xml = '<cluster><lans><lan name="n"><node name="a" addr="10.0.0.1"/></lan></lans></cluster>';

test('the agent has its turn between two ready-made modules', async () => {
  const { config } = parseClusterConfig(xml);
  assert.ok(config !== null);
  let turn = 0;
  let next = setImmediate(function count() {
    turn += 1;
    next = setImmediate(count);
  });
  const turns = new Set<number>();
  const { lans } = config;
  // Each form needs the networks.
  const cluster = Object.defineProperty({ ...config }, 'lans', {
    get: () => {
      turns.add(turn);
      return lans;
    },
  });
  const found = await templates(cluster);
  clearImmediate(next);
  assert.ok(found.length > 5);
  assert.equal(turns.size, found.length);
});

test('a value that no XML file can contain is refused at its field, and the text keeps the former one', async () => {
  const { config } = parseClusterConfig(xml);
  assert.ok(config !== null);
  const reviewer = {
    cluster: () => ({ xml, config }),
    reviewConfig: () => Promise.resolve({ errors: [], warnings: [] }),
    storedConfig: () => Promise.reject(new Error('no module')),
  };
  const text = '<safe><macro name="PORT" value="80"/></safe>';
  const filled = await fillForm(reviewer, 'web', text, { PORT: '8\u0000080' });
  assert.equal(filled.xml, text);
  assert.deepEqual(
    filled.form.map(({ name, errors }) => [name, errors.map(({ code }) => code)]),
    [['PORT', ['HF-CONFIG-169']]],
  );
});
