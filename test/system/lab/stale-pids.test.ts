/** Tests that the lab's farm does not signal a process number that it noted before a power cut. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sh } from '../../support/lab/rehearsal.ts';
import { Farm, skip } from '../../support/lab/support.ts';

test('a process that has inherited the number survives', { skip, timeout: 120_000 }, async (t) => {
  const farm = await Farm.up({ modes: ['directed'], on: ['s1'] });
  t.after(() => farm.down());
  const host = farm.host('s1');
  await host.power();
  await host.boot();
  const files = '$(find /var/lib/holdfast/modules/directed/var -name "*.pid")';
  const pid = Number(await sh(host, `setsid sleep 600 >/dev/null 2>&1 & echo $! | tee ${files}`));
  await farm.cluster.startAgent(host);
  await farm.members(['s1']);
  assert.match(await sh(host, `cat /proc/${pid}/cmdline`), /^sleep/);
});
