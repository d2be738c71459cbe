/** Tests that another arbiter changes nothing else in the text of a cluster.xml. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { arbiterIn, withArbiter } from '../../../src/config/arbiter-text.ts';
import { parseClusterConfig } from '../../../src/config/index.ts';

const without = `\ufeff<?xml version="1.0"?>\r
<!-- <arbiter type="static" node="b"/> </lans> -->\r
<cluster>\r
  <lans><lan name="net">\r
    <node name='a' addr="10.0.0.1"/><node name="b" addr="10.0.0.2"/></lan>\r
  </lans> <!-- Ours. -->\r
</cluster>\r
`;
const witness = { type: 'witness', name: 'w1', addr: '10.0.0.9' };

describe('the arbiter in the text of cluster.xml', () => {
  test('is added, replaced and removed, and everything else stays', () => {
    assert.equal(arbiterIn(without), null);
    const added = withArbiter(without, witness);
    assert.deepEqual(arbiterIn(added), witness);
    assert.equal(parseClusterConfig(added).config?.arbiter?.type, 'witness');
    const replaced = withArbiter(added, { type: 'static', node: 'a', port: '' });
    assert.deepEqual(arbiterIn(replaced), { type: 'static', node: 'a' });
    assert.equal(withArbiter(replaced, null), without);
    assert.equal(withArbiter(without, null), without);
  });

  test('is found however it is written', () => {
    for (const element of [
      `<arbiter\n type='operator'\n></arbiter >`,
      `<arbiter type="directory" path="/a>b/>"/>`,
      `<arbiter type="operator"><!-- </x> --></arbiter>`,
    ]) {
      const xml = without.replace('</lans> <', `</lans>${element}<`);
      const changed = withArbiter(xml, witness);
      assert.deepEqual(arbiterIn(changed), witness);
      assert.equal(changed.includes('operator') || changed.includes('directory'), false);
    }
  });

  test('keeps hostile values apart from the file, and leaves a broken file alone', () => {
    const path = `/x"/><!-- & ]]> '`;
    assert.equal(arbiterIn(withArbiter(without, { type: 'fence', path }))?.['path'], path);
    assert.equal(withArbiter('<cluster><lans></lans>', witness), '<cluster><lans></lans>');
  });
});
