/** Tests what `holdfast why` reports about a mirror. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { mirrorWhy } from '../../../../src/core/mirror/machine.ts';
import { runningPair } from '../../../support/core/mirror-pair.ts';

describe('mirror: why', () => {
  it('a copy that has failed is reported until it accepts changes again', () => {
    const pair = runningPair();
    const why = () => mirrorWhy(pair.at(1).state);
    pair.event(1, { kind: 'copy', copy: 'failed' });
    assert.ok(why().some((text) => text.startsWith('its copy has failed')));
    pair.event(1, { kind: 'copy', copy: 'inconsistent' });
    assert.deepEqual(why(), ['this copy is not yet up to date with node1']);
    pair.event(1, { kind: 'copy', copy: 'inSync' });
    assert.deepEqual(why(), []);
  });
});
