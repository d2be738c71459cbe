/**
 * Tests that each benchmark measures what it claims to: a step on the measured path is slowed down
 * by a known time, and the figure must grow by that time, to within a fifth.
 */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { DetectionRig, inARow, silencesOf } from '../../../bench/detection/rig.ts';
import { port, pullOf, type Rig } from '../../../bench/failover/rig.ts';
import { measure as measurePackets } from '../../../bench/filter.ts';
import { bare } from '../../../bench/filter/contestants.ts';
import { farmMac, frameOf } from '../../../bench/filter/frames.ts';
import { makeRig } from '../../../bench/filter/rig.ts';
import { timesOf } from '../../../bench/micro.ts';
import { Rig as ResyncRig } from '../../../bench/resync/rig.ts';
import { median } from '../../../bench/suite/statistics.ts';
import type { Trigger } from '../../../bench/takeover/figures.ts';
import { type Contestant, keptMs, roundOf } from '../../../bench/takeover/rig.ts';
import { jobsOf, measure } from '../../../bench/write/jobs.ts';
import { silencesBeyond } from '../../../src/core/peers/false-suspicions.ts';
import { mountBacking } from '../../../src/lab/backing.ts';
import type { Host } from '../../../src/lab/host.ts';
import { Lab } from '../../../src/lab/lab.ts';
import { firstLine, toolPath } from '../../../src/lab/tool.ts';
import { loadFilterAddon } from '../../../src/native/filter.ts';
import { lacksForLab } from '../../support/privileges.ts';
import { Inconclusive } from '../../support/inconclusive.ts';

const skip = lacksForLab();

/** @param late how late the measuring program itself ran, in the unit of the other two */
function isPlanted(added: number, planted: number, late = 0): void {
  if (Math.abs(added / planted - 1) <= 0.2) return;
  const failure = `${added.toFixed(1)} for ${planted}`;
  if (late > 0.1 * planted) throw new Inconclusive('the clients ran late', failure);
  assert.fail(failure);
}

test('micro: a function that takes 300 us longer', () => {
  const wait = (us: number) => () => {
    for (const end = performance.now() + us / 1000; performance.now() < end;);
  };
  // The minimum of many short samples is the one that no other process has disturbed.
  const time = (us: number) =>
    Math.min(
      ...Array.from({ length: 20 }, () =>
        Math.min(...timesOf({ name: 'wait', run: wait(us) }, 0.02)),
      ),
    );
  isPlanted(time(400) - time(100), 300);
});

/** Two servers whose address moves a known time after one of them has lost it. */
class Puppet implements Rig, Contestant {
  readonly lab: Lab;
  readonly vip: string;
  readonly port = port;
  takeoverMs = 0;
  /** For how long the new holder drops the address again before it has its view. */
  relapseMs = 0;

  constructor(lab: Lab) {
    this.lab = lab;
    this.vip = lab.vip();
  }

  static async up(): Promise<Puppet> {
    const lab = await Lab.up({ hosts: 2, clientAddresses: 100 });
    for (const host of lab.hosts) {
      const argv = [toolPath(), 'serve', `name=${host.name}`, 'tcp=0', `udp=${port}`];
      assert.equal(await firstLine((await host.spawn(argv)).child.stdout), 'ready');
    }
    const puppet = new Puppet(lab);
    await puppet.#address('add', lab.host('s1'));
    return puppet;
  }

  async #address(verb: 'add' | 'del', host: Host): Promise<void> {
    const address = `${this.vip}/${this.lab.vipPrefix[4]}`;
    await host.exec(['ip', 'address', verb, address, 'dev', host.device()]);
  }

  /** A killed daemon leaves its address in place. */
  async fail(host: Host, trigger?: Trigger): Promise<void> {
    if (trigger === 'kill') return;
    const other = this.lab.hosts.find(({ name }) => name !== host.name);
    assert.ok(other !== undefined);
    await this.#address('del', host);
    await delay(this.takeoverMs);
    await this.#address('add', other);
    await this.lab.clients[0]?.forgetNeighbours('to', this.vip);
  }

  /** Returns the server that has the address. "Cutting its power" only removes the address. */
  victim(pull: number): Host {
    const host = this.lab.host(pull % 2 === 0 ? 's1' : 's2');
    return Object.create(host, { power: { value: () => this.fail(host) } }) as Host;
  }

  async excluded(victim: Host): Promise<void> {
    if (this.relapseMs === 0) return;
    const holder = this.lab.host(victim.name === 's1' ? 's2' : 's1');
    await this.#address('del', holder);
    await delay(this.relapseMs);
    await this.#address('add', holder);
    await this.lab.clients[0]?.forgetNeighbours('to', this.vip);
  }

  settled(): Promise<void> {
    return Promise.resolve();
  }

  stages(): Promise<null> {
    return Promise.resolve(null);
  }

  restore(): Promise<void> {
    return Promise.resolve();
  }
}

describe('failover: a takeover that takes 1 s longer', { skip }, () => {
  let puppet: Puppet;
  before(async () => {
    puppet = await Puppet.up();
  });
  after(() => puppet.lab.down());

  async function isAdded(
    gapOf: (round: number) => Promise<{ gapMs: number; lateMs: number }>,
  ): Promise<void> {
    puppet.takeoverMs = 0;
    const fast = await gapOf(0);
    puppet.takeoverMs = 1000;
    const slow = await gapOf(1);
    isPlanted(slow.gapMs - fast.gapMs, 1000, Math.max(fast.lateMs, slow.lateMs));
  }

  test('farm-failover', () => isAdded((round) => pullOf(puppet, round, 10)));
  test('farm-failover sees a second gap, whether it is longer than the first or shorter', async (t) => {
    t.after(() => (puppet.relapseMs = 0));
    puppet.relapseMs = 500;
    for (const round of [0, 1]) {
      puppet.takeoverMs = round * 1000;
      const { gapMs, againMs = 0 } = await pullOf(puppet, round, 10);
      assert.ok(againMs >= 400 && gapMs >= againMs, `${gapMs} ms, and again ${againMs} ms`);
    }
  });
  test('mirror-failover', () => isAdded(() => roundOf(puppet, 'swap')));

  test('clients that stay with a killed daemon have waited for nothing', async () => {
    const { gapMs, lateMs, answerers } = await roundOf(puppet, 'kill');
    assert.equal(answerers, 1);
    if (lateMs > keptMs / 2) throw new Inconclusive('the clients ran late', `by ${lateMs} ms`);
    assert.ok(gapMs < keptMs, 'the time for which they were observed counts as a wait');
  });
});

describe('writes: a network that takes 100 ms longer', { skip }, () => {
  // The lab delays frames in a process, and waking that can add several milliseconds on a virtual machine.
  const plantedMs = 100;
  let lab: Lab;
  let rig: ResyncRig;
  before(async () => {
    lab = await Lab.up({ hosts: 2, clients: 0 });
    rig = await ResyncRig.make(lab, await mountBacking(lab, 'tmpfs'), 16);
  });
  after(async () => {
    await rig.stop();
    await lab.down();
  });

  async function added(timesUs: () => Promise<readonly number[]>): Promise<number> {
    const fast = median(await timesUs());
    await lab.delay('s2', plantedMs, { direction: 'in' });
    const slow = median(await timesUs());
    await lab.heal();
    return (slow - fast) / 1000;
  }

  test('write-latency', async () => {
    const job = jobsOf(0).find(({ name }) => name === 'fdatasync');
    assert.ok(job !== undefined);
    const times = async () => (await measure(job, lab.host('s1'), rig.pair.dir)).timesUs;
    isPlanted(await added(times), plantedMs);
  });

  test("resync: the application's waits", async () => {
    // The application must run for a while, because the median of its first few writes is a matter of chance.
    const times = async () =>
      (await rig.underLoad(1500, () => Promise.resolve())).operations.map(({ us }) => us);
    isPlanted(await added(times), plantedMs);
  });
});

test('detection: 3 of each 10 heartbeats are lost, in a row', { skip }, async (context) => {
  const rig = await DetectionRig.up();
  context.after(() => rig.down());
  const heartbeatMs = 50;
  await rig.retime(heartbeatMs);
  await rig.lose([inARow(3, 10), inARow(3, 10)]);
  const silences = silencesOf(await rig.watch(5), 'one network');
  isPlanted(silencesBeyond(silences, 3), silences.watchedMs / (10 * heartbeatMs));
});

// This test is the last one, because the process stays in separate namespaces afterwards.
test('filter: a program that takes 2 us longer', { skip }, () => {
  const addon = loadFilterAddon();
  addon.sandbox();
  const rig = makeRig(addon);
  const frame = frameOf(farmMac, 'udp');
  const cost = (name: string) =>
    Math.min(...measurePackets(rig, { name, frame, start: bare(addon, name) }, 1000));
  // Sending a packet costs about as much as the delay, and that cost drifts. So the chunks are shorter than a time
  // slice, and each measurement is compared with the one right after it.
  const differences = Array.from(
    { length: 41 },
    () => cost('bench_slow_drop') - cost('bench_drop'),
  );
  isPlanted(median(differences), 2000);
});
