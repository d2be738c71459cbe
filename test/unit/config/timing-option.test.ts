import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { withTiming } from '../../../src/config/timing-option.ts';

const template = (name: string): string =>
  readFileSync(`modules/${name}/conf/userconfig.xml`, 'utf8');

test('--timing replaces the profile of a mirror, and the times that would override it', () => {
  const redis = template('redis');
  const slow = redis.replace('timing="default"', 'timing="vm"');
  assert.equal(withTiming(redis, 'vm'), slow);
  assert.equal(
    withTiming(redis.replace('timing="default"', 'suspect="1s" lease="2s"'), 'vm'),
    slow,
  );
  assert.throws(() => withTiming(template('nginx_farm'), 'vm'), { code: 'HF-SETUP-013' });
});
