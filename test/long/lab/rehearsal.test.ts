/** Tests with Redis that a rehearsal touches nothing real, and that it gives way. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { systemTimers } from '../../../src/checkers/poll.ts';
import { ProcessTable } from '../../../src/checkers/processes.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import { replicaProgram } from '../../../src/native/replica.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import {
  assertEqualCopies,
  assertOutcome,
  bin,
  holdRehearsal,
  nothingLeft,
  patient,
  rehearse,
  rehearseWith,
  sh,
  until,
} from '../../support/lab/rehearsal.ts';
import { agentCommand, skip as noLab } from '../../support/lab/support.ts';

const skip = existsSync('/usr/bin/redis-server') ? noLab : 'needs redis-server';
const redis = 'redis-cli -e --no-auth-warning -a secret';
const userVar = `/var/lib/holdfast/modules/${module}/var`;

describe('a rehearsal', { skip, timeout: 900_000 }, () => {
  let pair: Pair;

  async function configure(attributes: string): Promise<void> {
    const xml = pair.a.readFile(`${bin}/../conf/userconfig.xml`);
    const next = xml.replace(/<drill .*>/, `<drill probe="probe" ${attributes}/>`);
    for (const host of [pair.a, pair.b]) await pair.cluster.client(host).applyConfig(module, next);
  }

  before(async () => {
    const edit = (xml: string) => patient(setMacros(xml, { PASSWORD: 'secret' }));
    pair = await Pair.up({ folder: 'modules/redis', edit });
    await pair.ready();
    await sh(pair.a, `${redis} SET key real`);
  });
  after(() => pair?.down());

  test("passes with the module's probe", async () => {
    assertOutcome(await rehearse(pair), 'passed');
    await nothingLeft(pair.b);
  });

  test('changes no file', async () => {
    const marks = ['/run', userVar, bin, '/var/log/holdfast', dir].map((at) => `${at}/mark`);
    const report = await rehearseWith(pair, `touch ${marks.join(' ')} && rm -r ${dir}/*`);
    assert.deepEqual(
      [...marks, `${userVar}/noted`].filter((path) => existsSync(pair.b.path(path))),
      [],
    );
    assertOutcome(report, 'passed');
    await assertEqualCopies(pair);
  });

  test('reaches nothing outside', async () => {
    await sh(pair.b, 'ipcmk -M 4242');
    const ways = {
      'the primary': `${redis} -h ${pair.a.address()} PING`,
      'the agent': 'curl -s --unix-socket /run/holdfast/agent.sock http://agent/api/v1/status',
      processes: 'pgrep -x holdfastd',
      'shared memory': 'ipcs -m | grep -w 4242',
      'kernel settings': 'test -w /proc/sys/kernel/hostname',
      devices: 'test -e /dev/fuse',
      mounts: 'mount -t tmpfs none /run/lock',
    };
    // Each of them works on the server itself.
    for (const way of Object.values(ways)) await sh(pair.b, way);
    const tries = Object.entries(ways).map(
      ([name, way]) => `${way} && echo && echo it reaches ${name} && exit 1`,
    );
    const own = `${redis} -h ${pair.lab.vip(1)} SET key rehearsed`;
    assertOutcome(await rehearseWith(pair, [...tries, own].join('\n')), 'passed');
    assert.equal(await sh(pair.a, `${redis} GET key`), 'real');
  });

  test('is not taken for the application, a rival or a holder', async () => {
    const held = await holdRehearsal(pair, `${redis} GET key | grep -x real`);
    await assert.rejects(rehearse(pair), /rehearsal/);
    const query = { name: 'redis-server', nameRegex: null, argRegex: null, atLeast: 1, atMost: -1 };
    const table = new ProcessTable(systemTimers, pair.b.path('/proc'));
    assert.ok((await table.list()).some(({ name }) => name === query.name));
    assert.deepEqual((await table.find(query)).processes, []);
    const scripts = `export DIR=${dir} PORT=6379 SAFEUSERBIN=${bin} SAFEUSERVAR=${userVar}
      ${bin}/vacant; ${bin}/stop_prim force; ${replicaProgram} --holders ${dir}`;
    assert.equal(await sh(pair.b, scripts), '');
    assertOutcome(await held.goOn(), 'passed');
  });

  test('reports an application that does not start, or does not get ready', async (t) => {
    t.after(() => configure(''));
    const failsWith = async (scripts: Record<string, string>, code: string): Promise<void> => {
      await sh(pair.b, `cp -a ${bin} /run/bin`);
      for (const [name, text] of Object.entries(scripts))
        pair.b.writeFile(`${bin}/${name}`, `#!/bin/sh\n${text}\n`, 0o755);
      const report = await rehearse(pair);
      await sh(pair.b, `cp -a /run/bin/. ${bin}; rm -r /run/bin`);
      assertOutcome(report, 'failed', code);
      assert.equal(report.recoveryMs, null);
      assert.ok(report.log.includes('its last words'));
    };
    await failsWith({ start_prim: 'echo its last words; exit 1' }, 'HF-DRILL-006');
    await configure('timeout="8s"');
    await failsWith({ start_prim: 'echo its last words', ready: 'exit 1' }, 'HF-DRILL-007');
  });

  test('names the error of an application that ends with a stack trace', async (t) => {
    await sh(pair.b, `cp -a ${bin}/start_prim /run/start_prim`);
    t.after(() => sh(pair.b, `mv /run/start_prim ${bin}/start_prim`));
    const crash = `${process.execPath} -e 'fs.readFileSync("/etc/shop.json")'`;
    pair.b.writeFile(`${bin}/start_prim`, `#!/bin/sh\n${crash}\n`, 0o755);
    const report = await rehearse(pair);
    assertOutcome(report, 'failed', 'HF-DRILL-006');
    assert.match(
      JSON.stringify(report.reason),
      /no such file or directory, open '\/etc\/shop\.json'/,
    );
  });

  test('uses a scratch folder, unless that is on the disk of the copy', async (t) => {
    t.after(() => configure(''));
    await configure('scratch="/var/log/holdfast"');
    await assert.rejects(rehearse(pair), /is on the same file system as \/run\/data/);
    await configure('scratch="/run/scratch"');
    await assert.rejects(rehearse(pair), /could not be set up: .*No such file/);
    await sh(pair.b, 'mkdir /run/scratch; mount -t tmpfs -o size=8m scratch /run/scratch');
    assertOutcome(await rehearse(pair), 'passed');
    const report = await rehearseWith(pair, `head -c 9M /dev/zero >${dir}/large`);
    assertOutcome(report, 'interrupted', 'HF-DRILL-012');
    await until('the folder to be empty', async () => (await sh(pair.b, 'ls /run/scratch')) === '');
  });

  test('keeps its moment, and its hard links, while the copy moves on', async (t) => {
    t.after(() => configure(''));
    await configure('backlog="1m"');
    await sh(pair.a, `cd ${dir}; echo before >large; ln large link; sync large`);
    const probe = `cd ${dir}; echo own >>large; test "$(xargs <link)" = 'before own'`;
    const held = await holdRehearsal(pair, probe);
    await sh(pair.a, `cd ${dir}; head -c 8M /dev/urandom >large; rm link; sync large`);
    await assertEqualCopies(pair);
    assertOutcome(await held.goOn(), 'passed');
  });

  test('ends with the agent, and leaves no scratch files', async () => {
    await sh(pair.b, 'mkdir /run/spare; mount -t tmpfs spare /run/spare');
    await configure('scratch="/run/spare"');
    const { report } = await holdRehearsal(pair);
    assert.equal(pair.b.kill(agentCommand), 1);
    await assert.rejects(report);
    await nothingLeft(pair.b);
    await until('the folder to be empty', async () => (await sh(pair.b, 'ls /run/spare')) === '');
    await pair.settled();
    await assertEqualCopies(pair);
  });

  test("ends with the engine's worker", async () => {
    const { report } = await holdRehearsal(pair);
    await sh(pair.b, `kill -KILL ${(await pair.status(pair.b)).replica?.engine['worker']}`);
    await nothingLeft(pair.b);
    assertOutcome(await report, 'interrupted', 'HF-DRILL-009');
  });
});
