/** Tests faults in the environment of an automatic mirror that uses a witness as its arbiter. */
import assert from 'node:assert/strict';
import { after, before, beforeEach, describe, test } from 'node:test';
import type { LoadGenerator } from '../../../src/lab/clients.ts';
import type { Host } from '../../../src/lab/host.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { eventually, skip } from '../../support/lab/support.ts';
import { killAgent } from '../../support/lab/fault-support.ts';

describe('faults of a mirror that decides', { skip, timeout: 600_000 }, () => {
  let pair: Pair;
  let a: Host;
  let b: Host;
  let load: LoadGenerator;

  before(async () => {
    pair = await Pair.up();
    ({ a, b } = pair);
    await pair.ready();
    load = await pair.lab.load({
      kind: 'udp',
      server: pair.lab.vip(1),
      port: 1053,
      count: 5,
      intervalMs: 50,
      timeoutMs: 50,
    });
    await load.until(({ answers }) => answers > 20, 20_000);
  });
  after(async () => pair?.down());

  /** Each test begins with `a` as the primary and both servers in sync. */
  beforeEach(async () => {
    await pair.settled();
    if ((await pair.status(a)).state !== 'PRIM') await pair.cluster.client(a).swap(module, true);
    await pair.becomes(a, 'PRIM Ready');
    await pair.becomes(b, 'SECOND Ready');
    await answeredBy(a);
  });

  const answeredBy = (host: Host): Promise<unknown> =>
    load.until(({ clientsByServer }) => clientsByServer[host.name] === 5, 30_000);

  test('a secondary that is cut off does not take over, and costs the writer a moment', async (t) => {
    await load.mark('second isolated');
    const writer = await pair.writer(a, 'second-isolated');
    t.after(() => pair.lab.heal());
    await pair.lab.cutAll(b.name);
    await pair.becomes(a, 'ALONE Ready');
    await pair.goesOn(writer);
    const { moves } = await load.stats();
    assert.equal(moves, 0);
    assert.match((await pair.status(b)).state, /SECOND|WAIT/);
    await pair.lab.heal();
    await pair.becomes(b, 'SECOND Ready');
    await pair.becomes(a, 'PRIM Ready');
    writer.process.kill('SIGKILL');
    await pair.assertWritten(b, writer.last(), 'second-isolated');
  });

  test('without its witness a mirror goes on, and says so', async () => {
    pair.stopWitness();
    await load.mark('no witness');
    await eventually('the silence of the arbiter to be told', async () => {
      const { pair: shown } = await pair.status(a);
      return shown?.arbiter.state === 'silent' ? true : null;
    });
    assert.match((await pair.status(a)).why.join(), /the arbiter does not answer/);
    const { answers } = await load.stats();
    await load.until((stats) => stats.answers > answers + 50, 20_000);
    assert.equal((await load.stats()).moves, 0);
    await pair.startWitness();
    await eventually('the arbiter to answer again', async () => {
      const { pair: shown } = await pair.status(a);
      return shown?.arbiter.state === 'ok' ? true : null;
    });
  });

  test('an application that is killed is started again, and the restart is counted', async () => {
    assert.equal(a.kill(/lab_tool serve/), 1);
    // The restart counter is checked, because the virtual IP may be closed too briefly to be
    // noticed.
    await eventually('a restart to be counted', async () =>
      (await pair.status(a)).loopCount === 1 ? true : null,
    );
    await pair.becomes(a, 'PRIM Ready');
    const { answers } = await load.stats();
    await load.until((stats) => stats.answers > answers + 20, 20_000);
    assert.match(await pair.story(a), /restart/);
    assert.equal((await pair.status(b)).state, 'SECOND');
  });

  test('an unsuitable file system is named, and the mirror starts once it is replaced', async () => {
    const name = 'unfit';
    const data = '/run/data4';
    const there = (host: Host) => pair.cluster.client(host).module(name);
    for (const host of [a, b]) await pair.sh(host, `mkdir ${data}; mount -t ramfs none ${data}`);
    await pair.cluster.install(name, 'test/fixtures/modules/lab_pair', (xml) =>
      xml
        .replace('value="/run/data"', `value="${data}"`)
        .replace('<replicated ', '<replicated context="system_u:object_r:var_t:s0" ')
        .replace(/<vip [^]*<\/vip>/, '')
        .replace(/<ready [^]*?\/>/, '')
        .replaceAll(/<\/?user.*>|<var .*>/g, ''),
    );
    for (const host of [a, b]) await pair.sh(host, `rm /etc/holdfast/modules/${name}/bin/*`);
    await pair.cluster.startModule(name);
    for (const host of [a, b]) {
      const reason = `waiting: the file system of ${data} does not support file handles`;
      await eventually('the reason', async () =>
        (await there(host)).why.includes(reason) ? true : null,
      );
    }
    await assert.rejects(pair.cluster.client(a).prim(name, false), /does not support file handles/);
    for (const host of [a, b]) await pair.sh(host, `umount -l ${data}`);
    await eventually('both in sync', async () => {
      const both = await Promise.all([a, b].map(there));
      return both.every(({ readiness }) => readiness === 'Ready') ? true : null;
    });
    for (const host of [b, a]) await pair.cluster.client(host).command(name, 'stop');
  });

  test('a secondary whose disk is full is given up by a new epoch', async () => {
    const full = 'full';
    const small = '/run/data3';
    const there = (host: Host) => pair.cluster.client(host).module(full);
    for (const host of [a, b]) await host.exec(['mkdir', '-p', small]);
    await b.exec(['mount', '-t', 'tmpfs', '-o', 'size=8m', 'tmpfs', small]);
    await pair.cluster.install(full, 'test/fixtures/modules/lab_pair', (xml) =>
      xml
        .replace('value="/run/data"', `value="${small}"`)
        .replace(/<vip [^]*<\/vip>/, '')
        .replace(/<ready [^]*?\/>/, '')
        .replaceAll(/<\/?user.*>|<var .*>/g, '')
        .replace('</service>', '<user/></service>'),
    );
    for (const host of [a, b])
      await host.exec(['sh', '-c', `rm /etc/holdfast/modules/${full}/bin/*`]);
    await pair.cluster.startModule(full);
    await pair.cluster.client(a).prim(full, false);
    await eventually('both in sync', async () =>
      (await there(b)).readiness === 'Ready' ? true : null,
    );
    const script = `dd if=/dev/zero of=${small}/f bs=1M count=24 conv=fsync 2>/dev/null && echo done`;
    assert.equal((await pair.sh(a, script)).stdout, 'done\n');
    const alone = await eventually('the primary to be alone', async () => {
      const status = await there(a);
      return `${status.state} ${status.readiness}` === 'ALONE Ready' ? status : null;
    });
    assert.deepEqual(alone.pair?.record?.inSync, [a.name]);
    assert.equal((await there(b)).readiness, 'NotReady');
    assert.match((await there(b)).why.join(), /copy has failed/);
    for (const host of [b, a]) await pair.cluster.client(host).command(full, 'stop');
  });

  test('a secondary that is stopped in order holds no write up', async (t) => {
    // A failure of this test must not make the next one fail.
    t.after(() => pair.cluster.client(b).command(module, 'start'));
    const writer = await pair.writer(a, 'leaves');
    await pair.cluster.client(b).command(module, 'stop');
    await pair.becomes(a, 'ALONE Ready');
    await pair.goesOn(writer);
    await pair.cluster.client(b).command(module, 'start');
    await pair.becomes(b, 'SECOND Ready');
    await pair.becomes(a, 'PRIM Ready');
    writer.process.kill('SIGKILL');
    await pair.assertWritten(b, writer.last(), 'leaves');
  });

  /**
   * The primary continues alone, finds the leaving secondary once more, and is waiting for it again
   * when it has gone. The slow network makes that moment longer, so that one of these pauses falls
   * into it.
   */
  test('a secondary that leaves while it is brought back holds no write up', async (t) => {
    const script = `/etc/holdfast/modules/${module}/bin/stop_second`;
    t.after(async () => {
      await pair.lab.heal();
      await b.exec(['rm', '-f', script]);
      await pair.cluster.client(b).command(module, 'start');
    });
    const writer = await pair.writer(a, 'returns');
    for (const ms of [130, 160, 190, 220]) {
      // The script runs twice, the second time with force.
      b.writeFile(script, `#!/bin/sh\nsleep 0.${ms}\n`, 0o755);
      await pair.lab.delay(b.name, 50);
      await pair.cluster.client(b).command(module, 'stop');
      await pair.goesOn(writer);
      await pair.lab.heal();
      await pair.cluster.client(b).command(module, 'start');
      await pair.settled();
    }
    writer.process.kill('SIGKILL');
    await pair.assertWritten(b, writer.last(), 'returns');
  });

  test('failover off: the secondary of a lost primary waits', async () => {
    await pair.cluster.client(b).failover(module, false);
    await a.power();
    await pair.becomes(b, 'WAIT NotReady');
    assert.match((await pair.status(b)).why.join(), /Failover-off/);
    await pair.boot(a);
    await pair.becomes(a, 'PRIM Ready');
    await pair.becomes(b, 'SECOND Ready');
    await pair.cluster.client(b).failover(module, true);
  });

  test('agents that are killed at any moment lose nothing', async () => {
    const writer = await pair.writer(a, 'kills');
    for (let round = 0; round < 4; round++) {
      const host = round % 2 === 0 ? a : b;
      await killAgent(host);
      await pair.goesOn(writer);
    }
    await pair.becomes(a, 'PRIM Ready');
    await pair.becomes(b, 'SECOND Ready');
    writer.process.kill('SIGKILL');
    await pair.assertWritten(b, writer.last(), 'kills');
    assert.match((await pair.sh(b, `cat ${dir}/primaries`)).stdout, /s1\n$/);
  });
});
