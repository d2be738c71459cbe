/**
 * Tests the ordinary changes of a running cluster (docs/operate/changes.md) one after the other,
 * with a mirror and a farm in service and clients on both. The titles of the tests are the rows of
 * the table in the manual.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { LoadGenerator, Sniffer } from '../../../src/lab/clients.ts';
import { setMacros } from '../../../src/lab/cluster.ts';
import type { Host } from '../../../src/lab/host.ts';
import { toolPath } from '../../../src/lab/tool.ts';
import { packageRoot } from '../../../src/system/version.ts';
import { dir, module, Pair } from '../../support/lab/pair-support.ts';
import {
  assertSingle,
  assertUnharmed,
  everybody,
  eventually,
  onAll,
  skip,
} from '../../support/lab/support.ts';

const farm = 'web';
const farmFolder = 'test/fixtures/modules/lab_farm';

/** A new address for the second server on the second network. */
const readdressed = '10.51.0.22';

const imageOf = (pair: Pair, host: Host): string => join(pair.lab.dir, `${host.name}.img`);

/** Mounts a separate file system for the data, which can be restored to an earlier state. */
async function mountImage(pair: Pair, host: Host): Promise<void> {
  const image = imageOf(pair, host);
  if (!existsSync(image)) {
    execFileSync('truncate', ['-s', '64M', image]);
    execFileSync('mkfs.ext4', ['-q', image]);
  }
  await host.exec(['mkdir', '-p', dir]);
  await host.exec(['mount', '-o', 'loop', image, dir]);
}

describe('changes of a running cluster', { skip, timeout: 600_000 }, () => {
  let pair: Pair;
  let s3: Host;
  let sniffer: Sniffer;
  let loads: readonly LoadGenerator[] = [];

  before(async () => {
    pair = await Pair.up({
      lans: 2,
      more: ['s3'],
      clientAddresses: 120,
      mount: mountImage,
      // A third server joins the network that the mirror uses for replication.
      edit: (xml) => xml.replace('<heart ', '<heart servers="s1 s2" '),
    });
    s3 = pair.lab.host('s3');
    await pair.ready();
    await pair.cluster.install(farm, farmFolder, farmXml);
    await pair.cluster.startModule(farm);
    await pair.cluster.settled(farm, [pair.a, pair.b]);
    sniffer = await pair.lab.sniff();
    const ask = { count: 40, intervalMs: 500, timeoutMs: 2000 } as const;
    loads = [
      await pair.lab.load({
        kind: 'keep',
        server: pair.lab.vip(2),
        port: 2080,
        ...ask,
        timeoutMs: 0,
      }),
      await pair.lab.load({ kind: 'tcp', server: pair.lab.vip(2), port: 2080, ...ask, first: 40 }),
      await pair.lab.load({ kind: 'tcp', server: pair.lab.vip(1), port: 1080, ...ask, first: 80 }),
    ];
    await onAll(loads, (load) => everybody(load));
  });
  after(async () => pair?.down());

  /** The farm of the fixture, without the groups that refer to a third server. */
  const farmXml = (xml: string): string =>
    setMacros(
      xml
        .replaceAll(/ *<group name="(shares|cascade)">[^]*?<\/group>\n/g, '')
        .replace(/<farm [^>]*>/, '$&<lan name="net1"/>'),
      {
        VIP4: pair.lab.vip(2),
        VIP6: pair.lab.vip(2, 6),
        PORTS: '20',
        TOOL: toolPath(),
      },
    );
  const cli = (host: Host, ...words: string[]): Promise<string> => pair.cluster.cli(host, words);

  /** Returns the error message of a command that must be refused. */
  const refusal = (host: Host, ...words: string[]): Promise<string> =>
    cli(host, ...words).then(
      (said) => assert.fail(`it was accepted: ${said}`),
      (error: unknown) => String(error),
    );

  /**
   * Returns the epoch, the primary and the servers in sync. A new epoch means that something has
   * changed.
   */
  const service = async (): Promise<Readonly<Record<string, unknown>>> => {
    const record = (await pair.status(pair.a)).pair?.record;
    return { epoch: record?.epoch, primary: record?.primary, inSync: record?.inSync };
  };

  /**
   * Changes the cluster, and checks that neither the clients nor the mirror notice it. `expected`
   * contains the differences in `service` that are allowed afterwards.
   */
  async function unnoticed(work: () => Promise<void>, expected: object = {}): Promise<void> {
    const former = await service();
    await onAll(loads, (load) => load.mark('change'));
    await sniffer.mark();
    await work();
    await sameEverywhere();
    await onAll(loads, (load) => everybody(load));
    for (const load of loads) assertUnharmed(await load.stats());
    assertSingle(await sniffer.stats());
    assert.deepEqual(await service(), { ...former, ...expected }, await pair.stories());
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.becomes(pair.b, 'SECOND Ready');
  }

  /** Waits until all servers have the same cluster.xml, hear each other and have no alerts. */
  async function sameEverywhere(): Promise<void> {
    await eventually('one configuration everywhere, without an alert', async () => {
      const { nodes } = await pair.cluster.client(pair.a).clusterStatus();
      const statuses = await onAll(
        nodes.map(({ node }) => pair.lab.host(node)),
        (host) => pair.cluster.client(host).status(),
      );
      const isSame = nodes.every(({ sameConfig }) => sameConfig !== false);
      const isHeard = statuses.every(({ peers }) =>
        peers.every(({ reach }) => reach === 'both' || reach === 'self'),
      );
      return isSame && isHeard && statuses.every(({ alerts }) => alerts.length === 0) ? true : null;
    });
  }

  /** Edits the current cluster.xml and applies it to all servers, as an administrator does. */
  async function edit(change: (xml: string) => string, ...words: string[]): Promise<string> {
    const xml = await cli(pair.a, 'cluster', 'config');
    const changed = change(xml);
    assert.notEqual(changed, xml);
    pair.a.writeFile('/run/new.xml', changed);
    return cli(pair.a, 'cluster', 'config', '/run/new.xml', ...words);
  }

  test('add a server', async () => {
    await unnoticed(async () => {
      const { token } = await pair.cluster.client(pair.a).issueToken();
      const address = ['--lan', `net1=${s3.address()}`];
      const words = [pair.a.address(), '--token', token, '--node', 's3', ...address];
      await cli(s3, 'cluster', 'join', ...words);
      await pair.cluster.startAgent(s3);
      await pair.cluster.install(farm, farmFolder, farmXml, [s3]);
      await pair.cluster.startModule(farm, [s3]);
      await pair.cluster.settled(farm, [pair.a, pair.b, s3]);
    });
  });

  test('change the timing of the heartbeats', async () => {
    await unnoticed(async () => {
      await edit((xml) => xml.replace(/<lans[^>]*>/, '<lans pulse="60ms" slost_count="5">'));
    });
  });

  test('remove a network', async () => {
    await unnoticed(async () => {
      await edit((xml) => xml.replace(/ *<lan name="net2"[^]*?<\/lan>\n/, ''));
    });
  });

  test('add a network', async () => {
    await unnoticed(async () => {
      const nodes = [pair.a, pair.b].map(
        (host) => `<node name="${host.name}" addr="${host.address(1)}"/>`,
      );
      const lan = `<lan name="net2">${nodes.join('')}</lan>`;
      await edit((xml) => xml.replace('</lans>', `${lan}</lans>`));
    });
  });

  test('change the order of the networks', async () => {
    await unnoticed(async () => {
      await edit((xml) =>
        xml.replace(/( *<lan name="net1"[^]*?<\/lan>\n)([^]*?)(?=<\/lans>)/, '$2$1'),
      );
    });
  });

  test('change the address of a server', async () => {
    await unnoticed(async () => {
      const former = pair.b.address(1);
      const device = pair.b.device(1);
      // Otherwise, the kernel removes the new address together with the old one.
      await pair.b.exec(['sysctl', '-qw', 'net.ipv4.conf.all.promote_secondaries=1']);
      await pair.b.exec(['ip', 'addr', 'add', `${readdressed}/16`, 'dev', device]);
      await edit((xml) => xml.replace(`addr="${former}"`, `addr="${readdressed}"`));
      await pair.b.exec(['ip', 'addr', 'del', `${former}/16`, 'dev', device]);
    });
  });

  test('rename a server', async () => {
    const said = await unnoticedRefusal((xml) => xml.replaceAll('name="s2"', 'name="web2"'));
    assert.match(said, /s2/);
  });

  /** Checks that a refused change leaves everything as it was, and returns the error message. */
  async function unnoticedRefusal(change: (xml: string) => string): Promise<string> {
    let said = '';
    await unnoticed(async () => {
      pair.a.writeFile('/run/new.xml', change(await cli(pair.a, 'cluster', 'config')));
      said = await refusal(pair.a, 'cluster', 'config', '/run/new.xml');
    });
    return said;
  }

  test('change the arbiter', async () => {
    const path = join(pair.lab.dir, 'register');
    mkdirSync(path);
    writeFileSync(join(path, 'holdfast-register'), '');
    const { epoch } = await service();
    // The record is created again in the new register, and the primary stays the same.
    await unnoticed(
      async () => {
        const arbiter = `<arbiter type="directory" path="${path}"/>`;
        await edit((xml) => xml.replace(/<arbiter [^]*?\/>/, arbiter));
        await eventually('the record to be in the new register', async () =>
          readdirSync(path, { recursive: true }).some((name) => String(name).includes(module))
            ? true
            : null,
        );
        // Its name appears before the agent has the answer.
        await eventually(
          'the next epoch',
          async () => (await service())['epoch'] !== epoch || null,
        );
      },
      { epoch: Number(epoch) + 1 },
    );
  });

  /** Waits until the mirror is in sync and both copies contain this text. */
  async function assertData(text: string): Promise<void> {
    await pair.becomes(pair.a, 'PRIM Ready');
    await pair.becomes(pair.b, 'SECOND Ready');
    for (const host of [pair.a, pair.b]) {
      await eventually(`${host.name} to have it`, async () =>
        (await pair.sh(host, `cat ${dir}/orders`)).stdout === text ? true : null,
      );
    }
  }

  test('restore files of a stopped server', async () => {
    await pair.sh(pair.a, `printf 'one\\ntwo\\n' >${dir}/orders && sync ${dir}/orders`);
    await cli(pair.b, 'stop', module);
    // A backup from last night, restored with its old modification time as `cp -p` does.
    await pair.sh(
      pair.b,
      `touch -r ${dir}/orders /run/t && echo one >${dir}/orders && touch -r /run/t ${dir}/orders`,
    );
    await cli(pair.b, 'start', module);
    await assertData('one\ntwo\n');
  });

  test('restore a snapshot of one server', async () => {
    const disk = join(pair.lab.dir, 'disks', pair.b.name);
    const saved = join(pair.lab.dir, 'snapshot');
    await pair.sh(pair.b, 'sync');
    execFileSync('cp', ['-a', '--sparse=always', disk, saved]);
    execFileSync('cp', ['--sparse=always', imageOf(pair, pair.b), `${saved}.img`]);
    await pair.sh(pair.a, `echo three >>${dir}/orders && sync ${dir}/orders`);
    await pair.b.power();
    await pair.becomes(pair.a, 'ALONE Ready');
    await pair.sh(pair.a, `echo four >>${dir}/orders && sync ${dir}/orders`);
    rmSync(disk, { recursive: true });
    renameSync(saved, disk);
    renameSync(`${saved}.img`, imageOf(pair, pair.b));
    await pair.boot(pair.b);
    await pair.b.exec(['ip', 'addr', 'add', `${readdressed}/16`, 'dev', pair.b.device(1)]);
    await assertData('one\ntwo\nthree\nfour\n');
    await pair.cluster.startModule(farm, [pair.b]);
    await onAll(loads, (load) => everybody(load));
  });

  test('remove a server', async () => {
    // Stops the clients with long-lasting connections, because a drain waits for those to end.
    await loads[0]?.stop();
    loads = loads.slice(1);
    await unnoticed(async () => {
      await cli(pair.a, 'farm', 'drain', 's3', '-m', farm);
      await cli(s3, 'stop', farm);
      await edit((xml) => xml.replaceAll(/ *<node name="s3"[^>]*>\n/g, ''));
    });
  });

  test('change the virtual IP of a module', async () => {
    const xml = farmXml(readFileSync(join(packageRoot, farmFolder, 'conf/userconfig.xml'), 'utf8'));
    const changed = xml.replaceAll(pair.lab.vip(2), pair.lab.vip(3));
    pair.a.writeFile('/run/userconfig.xml', changed);
    const apply = ['config', farm, '-f', '/run/userconfig.xml', '-H', '*'];
    assert.match(await refusal(pair.a, ...apply), /must be stopped/);
    await cli(pair.a, 'stop', farm, '-H', '*');
    await cli(pair.a, ...apply);
    await cli(pair.a, 'start', farm, '-H', '*');
    const ask = { kind: 'tcp', port: 2080, count: 20, intervalMs: 500, timeoutMs: 2000 } as const;
    const load = await pair.lab.load({ ...ask, server: pair.lab.vip(3) });
    await everybody(load);
    assertUnharmed(await load.stop());
  });

  test('rename a network', async () => {
    await edit((xml) => xml.replace('<lan name="net1"', '<lan name="front"'), '--force');
    const isMirrorReady = async (primary: Host, secondary: Host): Promise<void> => {
      await pair.becomes(primary, 'PRIM Ready');
      await pair.becomes(secondary, 'SECOND Ready');
    };
    // With the previous configuration, the modules keep working, even if they are restarted or
    // swapped.
    await cli(pair.a, 'swap', module);
    await isMirrorReady(pair.b, pair.a);
    await cli(pair.a, 'stop', farm, '-H', '*');
    await cli(pair.a, 'start', farm, '-H', '*');
    await pair.cluster.settled(farm, [pair.a, pair.b]);
    for (const { alerts } of await onAll([pair.a, pair.b], (host) =>
      pair.cluster.client(host).status(),
    )) {
      const kept = alerts.filter(({ id }) => /^module\.\w+\.cluster$/.test(id));
      assert.deepEqual(kept.map(({ id }) => id).toSorted(), [
        'module.db.cluster',
        'module.web.cluster',
      ]);
    }
    const ask = { kind: 'tcp', port: 2080, count: 20, intervalMs: 500, timeoutMs: 2000 } as const;
    const load = await pair.lab.load({ ...ask, server: pair.lab.vip(3) });
    await everybody(load);
    // The new name is applied to one server after the other.
    for (const [host, other] of [
      [pair.a, pair.b],
      [pair.b, pair.a],
    ] as const) {
      if ((await pair.status(host)).state === 'PRIM') await cli(host, 'swap', module);
      await isMirrorReady(other, host);
      await cli(host, 'farm', 'drain', host.name, '-m', farm);
      for (const name of [module, farm]) {
        const path = `/etc/holdfast/modules/${name}/conf/userconfig.xml`;
        await cli(host, 'stop', name);
        host.writeFile('/run/userconfig.xml', host.readFile(path).replaceAll('"net1"', '"front"'));
        await cli(host, 'config', name, '-f', '/run/userconfig.xml');
        await cli(host, 'start', name);
      }
      await isMirrorReady(other, host);
      await pair.cluster.settled(farm, [pair.a, pair.b]);
    }
    await sameEverywhere();
    await everybody(load);
    assertUnharmed(await load.stop());
  });
});
