/** Tests that an imported module chooses the same holder as the real keepalived. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { compare, scripts } from '../../support/lab/beside-keepalived.ts';
import { skip } from '../../support/lab/support.ts';

const instance = (host: Host, lan: number, more: string): string => `
global_defs {
  vrrp_version 3
}
vrrp_instance net${lan} {
  interface ${host.device(lan)}
  virtual_router_id ${lan + 7}
  advert_int 0.3
  priority ${host.name === 's1' ? 120 : 110}
  virtual_ipaddress {
    ${lan === 0 ? host.lab.vip() : '192.0.2.9/24'}
  }
  ${more}
}
`;
const check = (weight: number): string =>
  `vrrp_script well {\nscript ${scripts.check}\nweight ${weight}\n}\n`;
const tracked = 'track_script {\nwell\n}';

describe('beside keepalived', { skip, timeout: 280_000, concurrency: true }, () => {
  test('a weighted check, with the default of preemption', async () => {
    await compare({
      config: (host) => check(-20) + instance(host, 0, tracked),
      steadyMs: 3000,
      steps: [
        ['s1', 'sickens', 's2'],
        ['s2', 'sickens', 's1'],
        ['s1', 'loses power', 's2'],
        ['s1', 'returns', 's1'],
        ['s2', 'is cut off', 's1,s2'],
        ['s2', 'is reconnected', 's1'],
      ],
    });
  });

  test('a sync group without preemption, whose scripts get the same arguments', async () => {
    const notify = `notify ${scripts.notify}\nnotify_master "${scripts.notify} 'in charge'"`;
    const group = `vrrp_sync_group both {\ngroup {\nnet0\nnet1\n}\n${tracked}\n${notify}\n}`;
    const [theirs, ours] = await compare({
      config: (host) =>
        check(0) +
        group +
        instance(host, 0, `nopreempt\n${notify}`) +
        instance(host, 1, 'nopreempt'),
      steadyMs: 3000,
      steps: [
        ['s1', 'sickens', 's2'],
        ['s1', 'recovers', 's2'],
        ['s2', 'is unplugged', 's1'],
        ['s1', 'sickens', ''],
        ['s2', 'is reconnected', 's2'],
      ],
    });
    assert.ok(theirs?.includes('INSTANCE net0 MASTER 110'));
    assert.deepEqual(ours, theirs);
  });
});
