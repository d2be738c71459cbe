/** Pauses the primary of a mirror as a hypervisor does. Its clock stops, so it wakes up with a lease that is valid. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { textOf } from '../../src/lab/tool.ts';
import { GuestCluster, pulseMs } from './cluster.ts';
import { type Guest, until } from './guest.ts';
import { startLedger } from './ledger.ts';
import type { Writer } from './writer.ts';

/** Records the frames that a guest sends to the first network. The result ends that, and returns one line for each. */
async function capture({ host }: Guest): Promise<() => Promise<string[]>> {
  const tcpdump = await host.spawn(
    'tcpdump -i tap0 -Q in -ltt -nq --immediate-mode -s 128'.split(' '),
  );
  const [frames, said] = [textOf(tcpdump.child.stdout), textOf(tcpdump.child.stderr)];
  await until('tcpdump to listen', async () => said().includes('listening on'));
  return async () => {
    tcpdump.kill('SIGINT');
    await tcpdump.ended;
    assert.match(said(), /\b0 packets dropped by kernel/);
    return frames().split('\n');
  };
}

describe('a primary that was paused for 15 s', () => {
  let cluster: GuestCluster;
  let writer: Writer;
  before(async () => {
    cluster = await GuestCluster.up();
    writer = await startLedger(cluster);
  });
  after(() => cluster?.lab.down());

  for (const round of [1, 2, 3, 4, 5]) {
    test(`never announces the address, and is silent after two heartbeats (${round})`, async (t) => {
      const { primary } = await cluster.inSync('ledger');
      const vip = cluster.lab.vip();
      // This client ignores all announcements, and keeps asking the former primary.
      const stubborn = cluster.lab.host('w1');
      await stubborn.exec([
        'ip',
        'neigh',
        'replace',
        vip,
        'lladdr',
        primary.host.mac(),
        'dev',
        'eth0',
      ]);
      await stubborn.exec(['ping', '-c', '1', '-w', '20', vip]);
      const ping = await stubborn.spawn(['ping', '-i', '0.05', vip], { stdio: 'ignore' });

      await primary.monitor('stop');
      const [endCapture] = await Promise.all([capture(primary), sleep(15_000), writer.goesOn()]);
      await primary.monitor('cont');
      assert.notEqual((await cluster.inSync('ledger')).primary, primary);
      ping.kill('SIGKILL');
      const frames = await endCapture();

      // A reply to a request is an answer. Each announcement begins with a request from the address.
      assert.deepEqual(
        frames.filter((frame) => frame.includes(`tell ${vip},`)),
        [],
      );
      const last = frames.findLastIndex(
        (frame) => frame.includes(`IP ${vip}`) || frame.includes(`Reply ${vip} `),
      );
      // The guest's own heartbeats are the clock, so that a busy machine does not change the result.
      const isHeartbeat = (frame: string): boolean => frame.includes('.4800: UDP');
      const beats = frames.slice(0, last + 1).filter(isHeartbeat).length;
      assert.ok(frames.some(isHeartbeat));
      const seconds =
        last < 0 ? 0 : Number.parseFloat(frames[last] ?? '') - Number.parseFloat(frames[0] ?? '');
      t.diagnostic(
        `it answered for ${Math.round(seconds * 1000)} ms and sent ${beats} heartbeats meanwhile, at a pulse of ${pulseMs} ms`,
      );
      assert.ok(beats <= 2, frames.slice(0, last + 1).join('\n'));
      assert.deepEqual(await writer.lost(), []);
    });
  }
});
