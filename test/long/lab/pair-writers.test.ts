/** Tests a mirror in whose directory a job writes on both servers, whatever their roles are. */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { RoleBlindJob } from '../../support/lab/role-blind-job.ts';
import { agentCommand, eventually, skip } from '../../support/lab/support.ts';

const swaps = 200;

describe('writers that ignore the roles', { skip, timeout: 1_200_000 }, () => {
  let pair: Pair;
  const job = new RoleBlindJob();
  before(async () => {
    pair = await Pair.up({
      edit: (xml) =>
        xml.replace('loop_interval="24h"', 'loop_interval="0"').replace('%TIMING%', 'vm'),
    });
    // A shell has had the directory since before the start. It writes when it is told to.
    for (const host of [pair.a, pair.b]) {
      await pair.sh(host, 'mkfifo /run/order');
      await host.spawn(['sh', '-c', `cd ${dir}; read name </run/order; echo past >$name`]);
    }
    await pair.ready();
    for (const host of [pair.a, pair.b]) await job.start(host);
  });
  after(async () => pair?.down());

  /** Returns the primary and the secondary, once the pair is whole and the job has synced another line. */
  async function roles(): Promise<readonly [Host, Host]> {
    await pair.settled();
    const count = job.synced.length;
    await eventually('a synced line', async () => job.synced.length > count || null);
    return (await pair.status(pair.a)).state === 'SECOND' ? [pair.b, pair.a] : [pair.a, pair.b];
  }

  async function assertNothingLost(): Promise<void> {
    const [primary] = await roles();
    assert.deepEqual(await job.lost(primary), []);
    assert.equal((await pair.cluster.client(primary).verify(module)).differing, 0);
  }

  /**
   * Causes a fault, and waits until the module starts again on that server. The epoch would not tell, because a
   * secondary that returns quickly keeps it.
   */
  async function disturb(host: Host, fault: (host: Host) => unknown): Promise<void> {
    const events = () => pair.cluster.client(host).events({ module, limit: 200 });
    const last = (await events()).at(-1)?.seq ?? 0;
    await fault(host);
    const hasRestarted = async () =>
      (await events().catch(() => [])).some(
        ({ seq, data }) => seq > last && data.to === 'prestart',
      ) || null;
    await eventually('a new start', hasRestarted, 60_000);
  }

  test('what an older shell writes is compared, also after a swap', async () => {
    await pair.cluster.client(pair.a).swap(module, true);
    const [primary, secondary] = await roles();
    for (const host of [primary, secondary]) {
      await pair.sh(host, `echo ${host.name} >/run/order`);
      const folder = host === primary ? dir : `${dir}/.holdfast-quarantine/*/files`;
      await eventually(`the file of ${host.name}`, async () => {
        return (await pair.sh(secondary, `cat ${folder}/${host.name}`)).stdout === 'past\n' || null;
      });
      await assertNothingLost();
    }
  });

  test(`${swaps} swaps with writers on both servers lose no synced line, and verify is equal`, async (t) => {
    for (let i = 0; i < swaps; i++) {
      const [primary] = await roles();
      await pair.cluster.client(primary).swap(module, true);
    }
    await assertNothingLost();
    t.diagnostic(`${job.synced.length} lines were synced`);
  });

  test('restarts and crashes in either role lose none', async () => {
    const faults = [
      (host: Host) => pair.cluster.client(host).command(module, 'stopstart'),
      (host: Host) => host.kill(/holdfast-replica/, 'SIGTERM'),
      (host: Host) => {
        host.kill(/holdfast-replica/, 'SIGSTOP');
        host.kill(agentCommand);
        host.kill(/holdfast-replica/);
      },
    ];
    for (const fault of faults) {
      for (const role of [0, 1] as const) {
        await disturb((await roles())[role], fault);
        await assertNothingLost();
      }
    }
  });

  test('a server that waits after a boot is read-only, and a stopped one is not', async () => {
    const [primary, secondary] = await roles();
    await secondary.power();
    await pair.becomes(primary, 'ALONE Ready');
    await primary.power();
    await pair.boot(secondary);
    await pair.becomes(secondary, 'WAIT NotReady');
    const isWritable = async () =>
      (await pair.sh(secondary, `test -w ${dir} && echo`)).stdout !== '';
    await eventually('the guard', async () => !(await isWritable()) || null);
    await pair.cluster.client(secondary).command(module, 'stop');
    assert.ok(await isWritable());
  });
});
