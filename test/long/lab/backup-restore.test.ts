/** Tests `holdfast backup restore` from each state of a mirror, and with faults in the middle. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { after, afterEach, before, describe, test } from 'node:test';
import type { Host } from '../../../src/lab/host.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import { mountDisk, pullPower } from '../../support/lab/rows/disks.ts';
import { eventually, skip } from '../../support/lab/support.ts';

const holdfast = `${process.execPath} ${join(packageRoot, 'dist/programs/holdfast.js')}`;
const restore = 'backup restore db --at latest --yes';

/** With a script in /run/midway, restic restores only one of the two files, and then runs that. */
const restic = `#!/bin/sh
[ "$1" = restore ] && [ "$2" != -h ] && [ -e /run/midway ] || exec /run/restic "$@"
/run/restic "$@" --exclude=late; sync ${dir}/early ${dir}; touch /run/halfway; . /run/midway`;

async function prepare(pair: Pair, host: Host): Promise<void> {
  await mountDisk(pair, host);
  host.writeFile('/run/wrapper', restic);
  const script = `chmod +x /run/wrapper; touch /run/restic; real=$(command -v restic)
    mount --bind $real /run/restic; mount --bind /run/wrapper $real`;
  await host.exec(['sh', '-ec', script]);
}

describe('the restore of a mirror', { skip, timeout: 1_200_000 }, () => {
  let pair: Pair;
  let starts: string;
  const said = async (host: Host, line: string): Promise<string> => {
    const script = `${holdfast} ${line} 2>&1; echo "exit $?"`;
    return (await host.exec(['sh', '-c', script], { timeoutMs: 120_000 })).stdout;
  };
  async function succeeds(host: Host, line: string): Promise<string> {
    const output = await said(host, line);
    if (!output.endsWith('exit 0\n')) assert.fail(`${output}\n${await pair.stories()}`);
    return output;
  }
  const write = (host: Host, text: string) =>
    pair.sh(host, `cd ${dir}; echo ${text} | tee early late; sync early late .`);
  const dataOn = async (host: Host): Promise<string> =>
    (await pair.sh(host, `cd ${dir}; echo $(cat early late)`)).stdout.trim();
  async function roles(): Promise<[primary: Host, standby: Host]> {
    await pair.settled();
    return (await pair.status(pair.a)).state === 'PRIM' ? [pair.a, pair.b] : [pair.b, pair.a];
  }
  /** Begins a restore on `from`, and resolves when the primary has half of the data. */
  async function halfway(primary: Host, from: Host) {
    await write(primary, 'bad');
    await pair.sh(primary, 'rm -f /run/halfway; echo exec sleep 600 >/run/midway');
    const output = said(from, restore).catch(String);
    await eventually(
      'half of the data',
      async () => primary.exists('/run/halfway') || null,
      60_000,
    );
    await pair.sh(primary, 'rm /run/midway');
    return { output };
  }
  async function assertRestored(): Promise<void> {
    const [primary] = await roles();
    assert.equal(await dataOn(primary), 'good good', 'it runs on half-restored data');
    assert.deepEqual((await pair.cluster.client(primary).verify(module)).differences, []);
  }

  before(async () => {
    // The note must reach the standby although this rule matches its name.
    const rule = '<replicated dir="%DIR%"><notreplicated regexpath=".*restore.*"/></replicated>';
    const edit = (xml: string): string => xml.replace('<replicated dir="%DIR%"/>', rule);
    pair = await Pair.up({ mount: prepare, edit });
    starts = join(pair.lab.dir, 'starts');
    fs.writeFileSync(starts, '');
    await pair.ready();
    await write(pair.a, 'good');
    const judge = `echo $(cd ${dir}; cat early late) >>${starts}
      [ -e ${dir}/early ] || { echo no data; exit $(cat /run/exit || echo 1); }`;
    for (const host of [pair.a, pair.b]) {
      const file = '/etc/holdfast/modules/db/bin/start_prim';
      fs.writeFileSync(host.path(file), host.readFile(file).replace('\n', `\n${judge}\n`));
    }
    await succeeds(pair.a, `backup set db ${pair.lab.dir}/repository --every off`);
    await succeeds(pair.a, 'backup now db');
  });
  afterEach(() => {
    const seen = fs.readFileSync(starts, 'utf8');
    assert.doesNotMatch(seen, /^(?!(\w+) \1$).+/m, 'it has started on half-restored data');
  });
  after(() => pair?.down());

  test('it needs a time and a confirmation, and can be undone', async () => {
    const [primary, standby] = await roles();
    await write(primary, 'present');
    assert.match(await said(standby, 'backup restore db --yes'), /HF-BACKUP-412/);
    assert.match(await said(standby, 'backup restore db --at latest'), /stops db[^]*HF-BACKUP-402/);
    assert.equal(await dataOn(primary), 'present present');
    const output = await succeeds(standby, restore);
    await assertRestored();
    const undo = /backup restore db --at \w+/.exec(output)?.[0];
    await succeeds(primary, `${undo} --yes --no-save`);
    // The standby has passed the first order on, and must not have kept it.
    await succeeds(primary, 'swap db --force');
    assert.equal(await dataOn(standby), 'present present', 'it was restored a second time');
  });

  for (const [exit, what] of [
    [78, 'refuse to start'],
    [1, 'have given up'],
  ] as const) {
    test(`after rm -rf, one command is enough when both servers ${what}`, async () => {
      const [primary, standby] = await roles();
      for (const host of [primary, standby]) host.writeFile('/run/exit', String(exit));
      await pair.sh(primary, `rm -rf ${dir}`);
      primary.kill(/ serve /);
      const hasFailed = async (host: Host): Promise<boolean> => {
        const { failure, state, readiness } = await pair.status(host);
        return failure?.needsOperator === true || `${state} ${readiness}` === 'STOP NotReady';
      };
      const haveFailed = async () =>
        ((await hasFailed(primary)) && (await hasFailed(standby))) || null;
      await eventually('both servers to fail', haveFailed, 90_000);
      await succeeds(primary, restore);
      await assertRestored();
      for (const host of [primary, standby]) assert.equal(await hasFailed(host), false);
    });
  }

  test('after rm -rf, one command is enough while both servers are still trying', async () => {
    const [primary, standby] = await roles();
    await pair.sh(primary, `rm -rf ${dir}`);
    primary.kill(/ serve /);
    await succeeds(standby, `${restore} --no-save`);
    await assertRestored();
  });

  test('the standby finishes it if the primary loses its power', async () => {
    const [primary, standby] = await roles();
    const { output } = await halfway(primary, standby);
    assert.match(await said(primary, 'why db'), /is being restored/);
    assert.match(await said(standby, 'backup exec db -- true'), /HF-BACKUP-401/);
    // The resynchronisation must not take this for a file of the engine.
    await pair.sh(primary, `touch ${dir}/.holdfast-not; sync ${dir}`);
    await pullPower(primary);
    await pair.becomes(standby, 'ALONE Ready');
    assert.equal(await dataOn(standby), 'good good', 'it runs on half-restored data');
    assert.match(await output, new RegExp(`former data back[^]*runs on ${standby.name}.*\nexit 0`));
    await pair.boot(primary);
    await succeeds(primary, 'start db');
    await assertRestored();
  });

  test('it is finished after both servers have lost their power', async () => {
    const hosts = await roles();
    await halfway(...hosts);
    await Promise.all(hosts.map(pullPower));
    for (const host of hosts) await pair.boot(host);
    await Promise.all(hosts.map((host) => said(host, 'start db')));
    await assertRestored();
  });

  test('it outlasts the terminal and the agent', async () => {
    const [primary] = await roles();
    await halfway(primary, primary);
    assert.ok(primary.kill(/backup restore/) > 0);
    assert.ok(primary.kill(/^\S*node .*agent\.js/) > 0);
    await assertRestored();
    assert.equal(primary.kill(/^sleep 600/), 0, 'restic has outlived its agent');
  });

  test('a stop interrupts it, a failure forbids the start, and a repetition finishes it', async () => {
    const [primary, standby] = await roles();
    await halfway(primary, standby);
    standby.kill(/backup restore/);
    standby.writeFile('/run/midway', 'echo the disk is on fire >&2; exit 1');
    await succeeds(primary, 'stop db');
    const failure = await eventually(
      'a failure',
      async () => (await pair.status(standby)).failure ?? null,
    );
    assert.match(failure.why, /only partly restored.*on fire/);
    await pair.sh(standby, 'rm /run/midway');
    assert.match(await succeeds(primary, 'backup restore db --yes'), /is half-restored/);
    await assertRestored();
  });

  test('on a single server, the data is on the disk before the application starts', async () => {
    const [primary, standby] = await roles();
    await succeeds(standby, 'stop db');
    await write(primary, 'bad');
    await succeeds(primary, `${restore} --no-save`);
    await pullPower(primary);
    assert.equal(await pair.shown(standby), 'STOP NotReady');
    await pair.boot(primary);
    assert.equal(await dataOn(primary), 'good good', 'the power cut has lost restored data');
  });

  test('a manual mirror is restored while it is stopped, and while it runs', async () => {
    const { a, b, cluster } = pair;
    await succeeds(a, "start db -H '*'");
    const [primary, standby] = await roles();
    for (const host of [standby, primary]) await succeeds(host, 'stop db');
    const xml = a.readFile('/etc/holdfast/cluster.xml').replace(/<arbiter .*\/>/, '');
    for (const host of [a, b]) {
      const config = host.readFile('/etc/holdfast/modules/db/conf/userconfig.xml');
      await cluster.client(host).applyConfig(module, config.replace(/<vip[^]*<\/vip>/, ''));
    }
    await cluster.client(a).applyClusterXml(xml);
    for (const host of [primary, standby]) {
      await write(primary, 'bad');
      await succeeds(host, `${restore} --no-save`);
      await assertRestored();
    }
    assert.equal((await pair.status(a)).pair, null);
  });
});
